/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/kv/lost/lost_inline.h"

#include "cluster/kv/apply.h"
#include "cluster/store/pages/damage.h"

/* The size of the value if it can be given up, else 0; or an error of the store.
 *
 * One of BODY_MIN bytes is older than BODIES, and so than all marks and than the command. One whose
 * row is large only with its head may have been written at any time. A mark from before that keeps its
 * old value, which comes first in the history row. If it had none, it cannot be told from a later mark. */
static int size_to_abandon(struct kv *kv, const struct msg_abandon *m, struct arena *a)
{
    const unsigned shard = layout_shard(m->key);
    uint64_t counter = 0;
    size_t size = 0;

    if (!kv_has_pages(kv) || !kv_stores_bodies(kv, shard))
        return 0;
    int err = round_get_size(&kv->round, layout_data_key(a, m->key), &size);
    if (!err)
        err = apply_counter(kv, shard, &counter);
    if (err || size < STORE_LARGE || size > VALUE_HEAD + VALUE_MAX)
        return err == -ERR_NOT_FOUND ? 0 : err;
    size -= VALUE_HEAD;
    return size >= BODY_MIN || counter == m->counter ? (int)size : 0;
}

bool kv_find_lost_inline(struct kv *kv, struct bytes lo, struct bytes hi, struct arena *a,
                         struct msg_abandon *ret)
{
    struct damaged_value v;

    layout_data_range(a, lo, hi, &lo, &hi);
    if (kv_settle(kv) < 0) /* the list knows nothing of rows that are held */
        return false;
    for (; pages_find_damage(kv->store->pages, lo, a, &v) && bytes_cmp(v.key, hi) < 0;
         lo = arena_key_after(a, v.key)) {
        struct msg_abandon m = {layout_client_key(a, v.key)};

        if (v.is_lost && apply_counter(kv, layout_shard(v.key), &m.counter) == 0 &&
            size_to_abandon(kv, &m, a) > 0) {
            *ret = m;
            return true;
        }
    }
    return false;
}

int apply_abandon(struct kv *kv, const struct kv_entry *e, struct bytes in,
                  const struct kv_sink *sink)
{
    struct msg_txn_reply stepped = {0};
    struct msg_abandon m;

    if (dec_abandon(in, &kv->arena, &m) < 0 || m.key.n < 2 || m.key.n > KEY_MAX ||
        layout_shard(m.key) >= kv->shards)
        return apply_status(kv, e, sink, -ERR_INVALID);
    const uint16_t shard = (uint16_t)layout_shard(m.key);
    const int size = size_to_abandon(kv, &m, &kv->arena);
    if (size <= 0)
        return size < 0 ? size : apply_status(kv, e, sink, -ERR_STALE);
    int err = apply_step_counters(kv, &shard, 1, &stepped);
    if (err)
        return err;
    cow_abandon(&kv->cow, layout_data_key(&kv->arena, m.key), (uint32_t)size,
                stepped.versions[0].version);
    if (kv->cow.err)
        return kv->cow.err;
    apply_put_counters(kv, &stepped);
    apply_put_cow(kv);
    return apply_status(kv, e, sink, 0);
}
