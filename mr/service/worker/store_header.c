/* SPDX-License-Identifier: Apache-2.0 */
/* Stores and loads the header rows of mr/service/header_row.h. */
#include "mr/service/worker/attempt_impl.h"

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

int attempt_store_header(struct attempt *a, struct bytes row)
{
    struct bytes first;
    int rc = state_put_once(&a->state, attempt_job(a), &a->rec, key_of(a, a->kind), row);
    if (rc != -ERR_FAILED)
        return rc;
    rc = attempt_load_header(a, a->kind, &first);
    if (rc != 0 || !first.n)
        return rc < 0 ? rc : -ERR_CANCELED;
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
