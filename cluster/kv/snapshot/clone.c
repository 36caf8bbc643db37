/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/kv/snapshot/clone.h"

#include "cluster/kv/snapshot/copy_on_write.h"
#include "cluster/kv/snapshot/history.h"

struct cloning {
    struct cow *cow;
    const struct kv_write *write;
    const struct shard_marks *marks;
    struct overlay *slots;
    uint64_t version;
    uint64_t keys, old_keys;
    size_t kept; /* bytes of the target's rows that may go to history */
};

static struct bytes with_prefix(uint8_t *space, struct bytes key, struct bytes prefix)
{
    memcpy(space, key.p, key.n);
    memcpy(space, prefix.p, prefix.n);
    return bytes_of(space, key.n);
}

void clone_source(const struct kv_write *w, struct clone_source *ret)
{
    ret->lo = with_prefix(ret->space[0], w->key, w->value);
    ret->hi = with_prefix(ret->space[1], w->hi, w->value);
}

/* What follows the prefix in an internal key of source or target. */
static struct bytes suffix(const struct cloning *c, struct bytes key)
{
    size_t n = c->write->value.n + 1;

    return bytes_of(key.p + n, key.n - n);
}

/* The client key in the target that corresponds to an internal key of source or target. */
static struct bytes target_key(const struct cloning *c, struct bytes key)
{
    struct bytes client_key = layout_client_key(c->cow->arena, key);

    memcpy((uint8_t *)client_key.p, c->write->key.p, c->write->value.n);
    return client_key;
}

/* A large inline value is live, and was written before the shard stored bodies. Source and copy
 * share one from now on, unless they are the same key. */
static void copy_value(struct cloning *c, struct overlay_slot *slot, struct bytes key,
                       struct value v)
{
    struct cow *e = c->cow;

    v.data = arena_copy(e->arena, v.data);
    e->copied += v.apart ? 0 : v.data.n;
    if (!v.apart && v.data.n >= BODY_MIN && !bytes_eq(key, slot->key))
        v = cow_move_apart(e, arena_copy(e->arena, key), &v, c->version);
    if (v.apart)
        cow_share(e, layout_shard(key), &v);
    slot->exists = true;
    slot->apart = v.apart;
    slot->data = v.data;
    c->keys++;
}

/* Notes and counts the old row of a key. `row` has the form that round_names_open gives. */
static void note_old(struct cloning *c, struct overlay_slot *slot, struct bytes row)
{
    txn_note_old(slot, c->marks, row, c->cow->arena);
    if (c->marks->n > 0)
        c->kept += row.n;
    c->old_keys++;
}

/* Goes through both ranges in step. Returns the client key at which to continue, if any. */
static struct bytes merge(struct cloning *c, struct history_iter *source, struct round_iter *target)
{
    struct bytes from, to, row;
    struct value v;
    bool has_from = history_iter_next(source, &from, &v);
    bool has_to = round_iter_next(target, &to, &row);

    for (unsigned n = 0; has_from || has_to || source->stop.n; n++) {
        if (source->stop.n)
            from = source->stop;
        int order = !has_to                        ? -1
                    : !has_from && !source->stop.n ? 1
                                                   : bytes_cmp(suffix(c, from), suffix(c, to));
        struct bytes key = target_key(c, order <= 0 ? from : to);
        bool full = n == CLONE_KEYS_MAX || c->cow->copied + c->kept >= CLONE_BYTES_MAX;
        if (full || (order <= 0 && !has_from))
            return key;
        struct overlay_slot *slot = overlay_touch(c->slots, layout_data_key(c->cow->arena, key));
        *slot = (struct overlay_slot){
            .key = slot->key, .hash = slot->hash, .dirty = true, .knows_old = true};
        if (order <= 0) {
            copy_value(c, slot, from, v);
            has_from = history_iter_next(source, &from, &v);
        }
        if (order >= 0) {
            note_old(c, slot, row);
            has_to = round_iter_next(target, &to, &row);
        }
    }
    return BYTES_NONE;
}

void clone_run(struct cow *e, const struct kv_write *w, uint64_t version, struct overlay *slots,
               struct msg_txn_reply *reply)
{
    unsigned shard = layout_shard(w->key);
    struct cloning c = {e, w, &e->marks[shard], slots, version};
    uint64_t counter = w->arg ? shard_marks_find(c.marks, w->arg)->counter : HISTORY_NOW;
    struct bytes lo, hi, next = BYTES_NONE;
    struct history_iter source;
    struct clone_source range;

    (void)cow_shard(e, shard);
    if (!bytes_eq(w->key, w->hi)) {
        clone_source(w, &range);
        layout_data_range(e->arena, range.lo, range.hi, &lo, &hi);
        history_iter_open(&source, e->round, lo, hi, counter, e->arena);
        layout_data_range(e->arena, w->key, w->hi, &lo, &hi);
        struct round_iter *target = round_names_open(e->round, lo, hi);
        next = merge(&c, &source, target);
        cow_fail(e, history_iter_close(&source));
        cow_fail(e, round_iter_close(target));
    }
    reply->n_deleted = 2;
    reply->deleted = arena_array(e->arena, reply->n_deleted, sizeof(*reply->deleted));
    reply->deleted[0] = (struct counter){next, c.keys};
    reply->deleted[1] = (struct counter){.value = c.old_keys};
}
