/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/kv/retained.h"

#include "cluster/kv/state.h"

const struct session_events *kv_retained(const struct kv *kv)
{
    return &kv->retained;
}

bool kv_retains(const struct kv *kv, uint64_t client)
{
    return session_events_find(&kv->retained, client) != NULL;
}

int kv_try_retained_result(struct kv *kv, struct prefetch *p, const struct msg_result_get *m,
                           struct arena *a, struct bytes *ret_body)
{
    struct bytes row;

    if (!shard_served(kv_shard(kv, m->shard)))
        return -ERR_WRONG_GROUP;
    if (!kv_retains(kv, m->client))
        return -ERR_NO_SESSION;
    const int err = kv_try_row(kv, p, layout_result_key(a, m->shard, m->client), NULL, a, &row);
    if (err)
        return err;
    switch (row.n ? result_find(arena_copy(a, row), m->seq, 0, ret_body) : -ERR_CORRUPT) {
    case RESULT_KEPT:
        return 0;
    case RESULT_NEW:
    case RESULT_FULL:
        return -ERR_NOT_FOUND;
    case RESULT_STALE:
        return -ERR_STALE;
    default:
        return -ERR_CORRUPT;
    }
}
