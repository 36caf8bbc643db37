/* SPDX-License-Identifier: Apache-2.0 */
/* apply_rows.c - the rows that a transaction leaves: counters, keys, its result. */
#include "cluster/kv/apply.h"

int apply_counter(struct kv *kv, unsigned shard, uint64_t *ret)
{
    struct counter_state *counter = &kv->counters[shard];
    struct bytes value;

    if (counter->value == COUNTER_UNKNOWN) {
        int err = round_get(&kv->round, layout_counter_key(&kv->arena, shard), &kv->arena, &value);
        if (err && err != -ERR_NOT_FOUND)
            return err;
        if (!err && value.n != 8)
            return -ERR_CORRUPT;
        counter->value = err ? 0 : get_le64(value.p);
    }
    *ret = counter->value;
    return 0;
}

int apply_step_counters(struct kv *kv, const uint16_t *shards, unsigned n,
                        struct msg_txn_reply *reply)
{
    reply->versions = arena_array(&kv->arena, n, sizeof(struct kv_version));
    for (unsigned i = 0; i < n; i++) {
        reply->versions[i].shard = shards[i];
        int err = apply_counter(kv, shards[i], &reply->versions[i].version);
        if (err)
            return err;
        reply->versions[i].version++;
    }
    reply->n_versions = n;
    return 0;
}

static uint64_t version_of(const struct msg_txn_reply *reply, unsigned shard)
{
    for (unsigned i = 0; i < reply->n_versions; i++) {
        if (reply->versions[i].shard == shard)
            return reply->versions[i].version;
    }
    assert_failed("a written key's shard has stepped its counter", __FILE__, __LINE__);
}

void apply_put_counters(struct kv *kv, const struct msg_txn_reply *reply)
{
    for (unsigned i = 0; i < reply->n_versions; i++) {
        const struct kv_version *v = &reply->versions[i];
        struct counter_state *counter = &kv->counters[v->shard];
        uint8_t p[8];

        put_le64(p, v->version);
        round_put_at(&kv->round, &counter->at, layout_counter_key(&kv->arena, v->shard),
                     bytes_of(p, sizeof(p)));
        counter->value = v->version;
    }
}

void apply_touched(struct kv *kv, struct bytes key)
{
    if (kv->owned.recording == 0)
        return;
    unsigned shard = layout_shard(key);
    enum shard_state state = kv_shard(kv, shard)->state;

    if (state != SHARD_MOVING && state != SHARD_CLOSING)
        return;
    round_put_le64(&kv->round,
                   layout_touched_key(&kv->arena, shard, bytes_of(key.p + 2, key.n - 2)),
                   kv->index + 1); /* the entry that is being applied */
}

int apply_edit_overlay(struct kv *kv, const struct msg_txn_reply *reply)
{
    for (unsigned i = 0; i < kv->overlay.slots->len; i++) {
        struct overlay_slot *slot = overlay_at(&kv->overlay, i);

        if (slot->dirty)
            cow_write(&kv->cow, slot, version_of(reply, layout_shard(slot->key)));
    }
    return kv->cow.err;
}

void apply_put_marks_row(struct kv *kv, unsigned shard)
{
    struct bytes key = layout_bodies_key(&kv->arena, shard);

    kv->marks[shard].bodies = true;
    apply_touched(kv, key);
    round_put(&kv->round, key, shard_marks_encode(&kv->marks[shard], &kv->arena));
}

void apply_put_cow(struct kv *kv)
{
    struct cow *e = &kv->cow;

    kv->copied += e->copied;
    for (unsigned i = 0; i < e->rows.slots->len; i++) {
        const struct overlay_slot *row = overlay_at(&e->rows, i);

        apply_touched(kv, row->key);
        if (row->edit)
            round_edit(&kv->round, row->key, row->edit);
        else if (row->exists)
            round_put(&kv->round, row->key, row->data);
        else
            round_delete(&kv->round, row->key);
    }
    for (unsigned i = 0; i < e->n_shards; i++) {
        const struct cow_shard *s = &e->shards[i];
        struct shard_marks *m = &kv->marks[s->shard];

        if (m->bodies && m->history_bytes == s->history_bytes && m->n_shared == s->n_shared &&
            memcmp(m->tags.bits, s->tags.bits, sizeof(s->tags.bits)) == 0)
            continue;
        m->history_bytes = s->history_bytes;
        m->n_shared = s->n_shared;
        m->tags = s->tags;
        apply_put_marks_row(kv, s->shard);
    }
}

void apply_put_overlay(struct kv *kv, const struct msg_txn_reply *reply, const struct kv_sink *sink)
{
    bool tell = sink && sink->changed && g_hash_table_size(kv->watches) > 0;

    apply_put_cow(kv);
    for (unsigned i = 0; i < kv->overlay.slots->len; i++) {
        const struct overlay_slot *slot = overlay_at(&kv->overlay, i);

        if (!slot->dirty)
            continue;
        apply_touched(kv, slot->key);
        uint64_t version = slot->exists ? version_of(reply, layout_shard(slot->key)) : 0;
        if (slot->exists)
            round_put_value(&kv->round, slot->key,
                            &(struct value){version, slot->apart, slot->data});
        else
            round_delete(&kv->round, slot->key);
        struct bytes key = tell ? layout_client_key(&kv->arena, slot->key) : BYTES_NONE;
        if (tell && kv_watched(kv, key))
            apply_tell_changed(kv, key, version);
    }
}

/* Writes the result; and with a client's first result in this shard, the trace by which its session
 * finds it. */
void apply_put_result(struct kv *kv, const struct msg_txn *t, unsigned shard, struct bytes row)
{
    if (row.n == 0)
        round_put(&kv->round, layout_trace_key(&kv->arena, t->client, shard), BYTES_NONE);
    result_add(row, t->seq, t->acked_below, enc_view(&kv->reply), &kv->row);
    if (kv->owned.recording)
        apply_touched(kv, layout_result_key(&kv->arena, shard, t->client));
    results_put(&kv->results, shard, t->client, &kv->arena, enc_view(&kv->row));
}
