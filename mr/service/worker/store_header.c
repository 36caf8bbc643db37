/* SPDX-License-Identifier: Apache-2.0 */
/* Stores and loads the header rows of mr/service/header_row.h, and the map of the input's columns. */
#include "mr/service/worker/attempt_impl.h"

#include "mr/base/column_map.h"
#include "mr/service/header_row.h"

static struct bytes key_of(struct attempt *a, enum task_kind kind)
{
    return key_header_row(&a->arena, a->state.shards, attempt_job(a), a->epoch, kind);
}

int attempt_load_header(struct attempt *a, enum task_kind kind, struct bytes *ret)
{
    struct bytes row;
    uint64_t version;
    int rc = state_get(&a->state, &a->arena, key_of(a, kind), &row, &version);
    if (rc == 0)
        *ret = version ? row : BYTES_NONE;
    return rc;
}

static void count_header(struct attempt *a, struct bytes row)
{
    g_autofree char *name = header_row_counter(a->kind, row);
    if (a->kind == TASK_MAP ? spec_runs(&a->spec->map) && !spec_maps_report_names(a->spec)
                            : spec_runs(&a->spec->reduce))
        attempt_count(a, bytes_str(name), 1, false);
}

int attempt_store_header(struct attempt *a, struct bytes row)
{
    struct bytes first = row;
    int rc = state_put_once(&a->state, attempt_job(a), &a->rec, key_of(a, a->kind), row);
    if (rc == -ERR_FAILED)
        rc = attempt_load_header(a, a->kind, &first);
    if (rc != 0 || !first.n)
        return rc < 0 ? rc : -ERR_CANCELED;
    count_header(a, first);
    rc = header_row_check(a->spec, a->kind, first, row, &a->msg);
    a->end.fatal = rc < 0;
    return rc < 0 ? attempt_failed(a, rc, "%s", a->msg.text) : 0;
}

int attempt_add_header(struct attempt *a, struct output *o)
{
    struct bytes row = BYTES_NONE;
    int rc = attempt_load_header(a, a->kind, &row);
    if (row.n)
        output_add(o, row.p, row.n);
    else
        attempt_count(a, bytes_str(NO_HEADER_COUNTER), 1, false);
    return rc;
}

/* -ERR_FAILED: the stored map no longer has this version, or the run has ended. */
static int merge_columns(struct attempt *a, struct bytes key, struct bytes stored, uint64_t version,
                         struct bytes own)
{
    struct column_map all CLEANUP(column_map_finish) = {0};
    struct errmsg why;
    int rc = column_map_merge(&all, stored, &why);
    if (rc == 0)
        rc = column_map_merge(&all, own, &why);
    a->end.fatal = rc < 0;
    if (rc < 0)
        return attempt_failed(
            a, rc, "%s%s", why.text,
            a->spec->incremental ? "; if the other file has changed, submit the job again" : "");
    if (all.encoded.n == stored.n)
        return 0;
    return state_replace_in_run(&a->state, attempt_job(a), &a->rec, key, version,
                                enc_view(&all.encoded));
}

int attempt_store_columns(struct attempt *a, struct bytes own)
{
    struct bytes key = key_column_map(&a->arena, a->state.shards, attempt_job(a), a->epoch);
    for (uint64_t tried = UINT64_MAX, version;; tried = version) {
        struct arena arena CLEANUP(arena_finish) = {0};
        struct bytes stored;
        int rc = state_get(&a->state, &arena, key, &stored, &version);
        if (rc != 0)
            return rc;
        rc = version == tried ? -ERR_CANCELED : merge_columns(a, key, stored, version, own);
        if (rc != -ERR_FAILED)
            return rc;
    }
}
