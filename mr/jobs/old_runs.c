/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/jobs/old_runs.h"

#include "mr/spec/spec.h"
#include "mr/state.h"

static bool is_user_code(const struct spec_command *c)
{
    return spec_runs(c) || c->library;
}

/* In any stage. */
static bool has_user_code(const struct job_record *j, bool *ret_incremental)
{
    struct spec *s CLEANUP(spec_destroy) = NULL;
    do {
        struct spec *before CLEANUP(spec_destroy) = TAKE(s);
        if (spec_parse_next("spec", (const char *)j->spec.p, j->spec.n, before, &s, NULL) < 0)
            return false;
        *ret_incremental = s->incremental;
        if (is_user_code(&s->map) || is_user_code(&s->reduce) || s->combiner)
            return true;
    } while (!spec_is_last_stage(s));
    return false;
}

static int add_job(struct state *st, struct bytes name, GPtrArray *lines)
{
    struct arena a CLEANUP(arena_finish) = {0};
    struct job_record j;
    uint64_t version;
    bool incremental;
    if (!job_name_ok((const char *)name.p, name.n))
        return 0;
    const int rc = state_job(st, &a, name, &j, &version);
    if (rc == 0 && !job_ended(j.state) && has_user_code(&j, &incremental))
        g_ptr_array_add(lines, g_strdup_printf("/jobs/%.*s (user %u, %s)", (int)name.n,
                                               (const char *)name.p, j.uid,
                                               incremental ? "incremental" : "unfinished"));
    return rc == -ERR_NOT_FOUND ? 0 : rc;
}

int old_runs_with_user_code(struct client *c, unsigned patience_ms, GPtrArray *lines)
{
    struct arena a CLEANUP(arena_finish) = {0};
    struct state st;
    struct state_pair *listed;
    struct bytes lo, hi;
    size_t n = 0;
    int rc = state_init(&st, c, NULL);
    st.patience_ms = patience_ms;
    key_registry_range(&a, 'l', &lo, &hi);
    if (rc == 0)
        rc = state_scan(&st, &a, lo, hi, &listed, &n);
    for (size_t i = 0; i < n && rc == 0; i++) {
        const struct bytes key = listed[i].key;
        rc = add_job(&st, bytes_of(key.p + KEY_REGISTRY_HEAD, key.n - KEY_REGISTRY_HEAD), lines);
    }
    return rc;
}
