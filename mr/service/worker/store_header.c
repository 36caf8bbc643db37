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
    if (spec_runs(a->kind == TASK_MAP ? &a->spec->map : &a->spec->reduce))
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

static struct bytes piece_key(struct attempt *a, size_t piece)
{
    return key_column_map(&a->arena, a->state.shards, attempt_job(a), a->epoch, (uint32_t)piece);
}

/* Appends the new names to the n stored pieces. -ERR_FAILED: another task was faster, or the run has ended. */
static int merge_columns(struct attempt *a, const struct state_pair *pieces, size_t n,
                         struct bytes own)
{
    struct column_map all CLEANUP(column_map_finish) = {0};
    struct enc stored CLEANUP(enc_finish) = {0};
    struct errmsg why;
    for (size_t i = 0; i < n; i++)
        enc_raw(&stored, pieces[i].value.p, pieces[i].value.n);
    int rc = column_map_merge(&all, enc_view(&stored), &why);
    size_t at = all.encoded.n;
    if (rc == 0)
        rc = column_map_merge(&all, own, &why);
    a->end.fatal = rc < 0;
    if (rc < 0)
        return attempt_failed(
            a, rc, "%s%s", why.text,
            a->spec->incremental ? "; if an earlier file has changed, submit the job again" : "");
    while (at < all.encoded.n && rc == 0) {
        struct bytes piece = column_map_piece(&all, at);
        rc = state_put_once(&a->state, attempt_job(a), &a->rec, piece_key(a, n++), piece);
        at += piece.n;
    }
    return rc;
}

int attempt_store_columns(struct attempt *a, struct bytes own)
{
    const struct bytes lo = piece_key(a, 0), hi = piece_key(a, UINT32_MAX);
    for (size_t tried = SIZE_MAX, n;; tried = n) {
        struct arena arena CLEANUP(arena_finish) = {0};
        struct state_pair *pieces;
        int rc = state_scan(&a->state, &arena, lo, hi, &pieces, &n);
        if (rc != 0)
            return rc;
        rc = n == tried ? -ERR_CANCELED : merge_columns(a, pieces, n, own);
        if (rc != -ERR_FAILED)
            return rc;
    }
}
