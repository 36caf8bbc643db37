/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/after.h"

#include <string.h>
#include "mr/stage.h"

int after_look(struct state *st, struct arena *a, const struct spec *s, uint32_t uid,
               struct after *ret)
{
    struct after found = {0};
    for (guint i = 0; i < s->after->len; i++) {
        struct after x = {.name = s->after->pdata[i]};
        struct job_record j;
        uint64_t version;
        int rc = state_job(st, a, bytes_str(x.name), &j, &version);
        if (rc < 0 && rc != -ERR_NOT_FOUND)
            return rc;
        /* A job whose specs were all refused has never been submitted. */
        if (rc == 0 && j.uid == uid && !(job_is_placeholder(&j) && j.epoch == 1))
            x.state = j.state;
        if (x.state == JOB_DONE)
            continue;
        found = x;
        if (!x.state || job_ended(x.state))
            break;
    }
    *ret = found;
    return 0;
}

/* Adds the jobs that this one waits for to a list without doubles. A job that runs waits no more. */
static int add_next(struct state *st, const char *name, GPtrArray *all)
{
    struct arena a CLEANUP(arena_finish) = {0};
    struct spec *s CLEANUP(spec_destroy) = NULL;
    struct job_record j;
    uint64_t version;
    int rc = state_job(st, &a, bytes_str(name), &j, &version);
    if (rc < 0)
        return rc == -ERR_NOT_FOUND ? 0 : rc;
    if (job_has_begun(&j) || spec_parse("spec", (const char *)j.spec.p, j.spec.n, &s, NULL) < 0)
        return 0;
    for (guint i = 0; i < s->after->len; i++)
        if (!g_ptr_array_find_with_equal_func(all, s->after->pdata[i], g_str_equal, NULL))
            g_ptr_array_add(all, g_strdup(s->after->pdata[i]));
    return 0;
}

int after_in_circle(struct state *st, const struct spec *s, const char *name, bool *ret)
{
    GPtrArray *all = g_ptr_array_new_with_free_func(g_free);
    int rc = 0;
    for (guint i = 0; i < s->after->len; i++)
        g_ptr_array_add(all, g_strdup(s->after->pdata[i]));
    for (guint i = 0; i < all->len && rc == 0; i++)
        rc = add_next(st, all->pdata[i], all);
    if (rc == 0)
        *ret = g_ptr_array_find_with_equal_func(all, name, g_str_equal, NULL);
    g_ptr_array_unref(all);
    return rc;
}

static int add_active(struct state *st, struct bytes name, GHashTable *names)
{
    struct arena a CLEANUP(arena_finish) = {0};
    struct spec *spec CLEANUP(spec_destroy) = NULL;
    struct job_record j;
    uint64_t version;
    g_hash_table_add(names, g_strndup((const char *)name.p, name.n));
    int rc = state_job(st, &a, name, &j, &version);
    if (rc < 0)
        return rc == -ERR_NOT_FOUND ? 0 : rc;
    if (!job_has_begun(&j) &&
        spec_parse("spec", (const char *)j.spec.p, j.spec.n, &spec, NULL) == 0)
        for (guint i = 0; i < spec->after->len; i++)
            g_hash_table_add(names, g_strdup(spec->after->pdata[i]));
    return 0;
}

int after_add_needed(struct state *st, GHashTable *names)
{
    struct arena a CLEANUP(arena_finish) = {0};
    struct state_pair *active;
    struct bytes lo, hi;
    size_t n = 0;
    key_registry_range(&a, 'l', &lo, &hi);
    int rc = state_scan(st, &a, lo, hi, &active, &n);
    for (size_t i = 0; i < n && rc == 0; i++) {
        const struct bytes key = active[i].key;
        rc = add_active(st, bytes_of(key.p + KEY_REGISTRY_HEAD, key.n - KEY_REGISTRY_HEAD), names);
    }
    return rc;
}
