/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Admission checks for an incremental job: the limit for each user, and cycles, in which a job
 * reads its own output through other incremental jobs, and so runs forever.
 */
#include "mr/service/coord/incremental.h"
#include "mr/stage.h"

#include <string.h>

bool incremental_reads(const struct spec *s, const char *file)
{
    for (guint i = 0; i < s->inputs->len; i++)
        if (spec_input_matches(s->inputs->pdata[i], file))
            return true;
    return false;
}

struct active_job {
    char *name;
    struct spec *spec;
    bool reached; /* it depends on the output of the new job */
};

static void free_job(void *job)
{
    struct active_job *k = job;
    g_free(k->name);
    spec_destroy(k->spec);
}

static bool reads_result_of(const struct spec *s, const struct active_job *of)
{
    char *files[] = {g_strdup_printf("/jobs/%s/out/part-00000", of->name),
                     g_strdup_printf("/jobs/%s/replaced/part-00000", of->name),
                     of->spec->output ? g_strconcat(of->spec->output, "/part-00000", NULL) : NULL};
    bool reads = false;
    for (unsigned i = 0; i < ARRAY_LEN(files); i++) {
        reads |= files[i] && incremental_reads(s, files[i]);
        g_free(files[i]);
    }
    return reads;
}

/* Loads all other active jobs. *ret_of_user: how many of them are incremental jobs of the same
 * user. */
static int load_others(struct coord *c, const struct coord_job *j, GArray *ret,
                       unsigned *ret_of_user)
{
    struct bytes lo, hi;
    struct state_pair *listed;
    size_t n;
    key_registry_range(&c->arena, 'l', &lo, &hi);
    int rc = state_scan(&c->state, &c->arena, lo, hi, &listed, &n);
    for (size_t i = 0; i < n && rc == 0; i++) {
        struct bytes name =
            bytes_of(listed[i].key.p + KEY_REGISTRY_HEAD, listed[i].key.n - KEY_REGISTRY_HEAD);
        struct active_job k = {0};
        struct job_record r;
        uint64_t version;
        rc = bytes_eq(name, j->name) ? -ERR_NOT_FOUND
                                     : state_job(&c->state, &c->arena, name, &r, &version);
        if (rc == 0 && !job_ended(r.state) &&
            spec_parse("spec", (const char *)r.spec.p, r.spec.n, &k.spec, NULL) == 0) {
            k.name = g_strndup((const char *)name.p, name.n);
            g_array_append_val(ret, k);
            *ret_of_user +=
                k.spec->incremental && r.uid == j->rec.uid && (r.ended_ns || job_has_begun(&r));
        }
        rc = rc == -ERR_NOT_FOUND ? 0 : rc;
    }
    return rc;
}

int incremental_check(struct coord *c, const struct coord_job *j, struct errmsg *msg)
{
    GArray *jobs = g_array_new(FALSE, FALSE, sizeof(struct active_job));
    g_array_set_clear_func(jobs, free_job);
    unsigned of_user = 0;
    int rc = load_others(c, j, jobs, &of_user);
    if (rc == 0 && of_user >= INCREMENTAL_PER_USER_MAX)
        rc = errmsg_set(msg, -ERR_CONFIG,
                        "mode: you have %u incremental jobs, which is the limit (end one: echo "
                        "kill > /jobs/NAME/ctl)",
                        of_user);
    struct active_job own = {g_strndup((const char *)j->name.p, j->name.n), j->spec, true};
    GPtrArray *todo = g_ptr_array_new();
    g_ptr_array_add(todo, &own);
    for (guint i = 0; i < todo->len && rc == 0; i++) {
        const struct active_job *of = todo->pdata[i];
        if (i > 0 && reads_result_of(j->spec, of))
            rc = errmsg_set(msg, -ERR_CONFIG,
                            "input: %s is also incremental and reads this job's output: both "
                            "would run forever",
                            of->name);
        for (guint k = 0; k < jobs->len && rc == 0; k++) {
            struct active_job *other = &g_array_index(jobs, struct active_job, k);
            if (!other->spec->incremental || other->reached || !reads_result_of(other->spec, of))
                continue;
            other->reached = true;
            g_ptr_array_add(todo, other);
        }
    }
    g_ptr_array_unref(todo);
    g_array_unref(jobs);
    g_free(own.name);
    return rc;
}
