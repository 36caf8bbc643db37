/* SPDX-License-Identifier: Apache-2.0 */
/* marks.c - the commands that set and drop marks, and reads at a mark. */
#include "cluster/kv/snapshot/marks.h"

#include "cluster/kv/apply.h"
#include "cluster/kv/read_set.h"

/* --- queries ---------------------------------------------------------------------------------- */

static const struct shard_marks *marks_of(const struct kv *kv, unsigned shard)
{
    static const struct shard_marks none;

    return shard_served(kv_shard(kv, shard)) ? &kv->marks[shard] : &none;
}

bool kv_stores_bodies(const struct kv *kv, unsigned shard)
{
    return marks_of(kv, shard)->bodies;
}

bool kv_has_pages(const struct kv *kv)
{
    return kv->round.has_pages;
}

const struct kv_mark *kv_marks(const struct kv *kv, unsigned shard, unsigned *ret_n)
{
    *ret_n = marks_of(kv, shard)->n;
    return marks_of(kv, shard)->all;
}

const struct kv_mark *kv_mark(const struct kv *kv, unsigned shard, uint64_t snapshot)
{
    return shard_marks_find(marks_of(kv, shard), snapshot);
}

bool kv_sweep_due(const struct kv *kv, unsigned shard)
{
    return marks_of(kv, shard)->sweep != SWEEP_NONE;
}

uint64_t kv_history_bytes(const struct kv *kv, unsigned shard)
{
    return marks_of(kv, shard)->history_bytes;
}

uint64_t kv_take_copied(struct kv *kv)
{
    uint64_t copied = kv->copied;

    kv->copied = 0;
    return copied;
}

/* --- reads ------------------------------------------------------------------------------------ */

static bool has_marks(const struct kv *kv, uint64_t snapshot, const struct msg_txn *t)
{
    for (uint32_t i = 0; i < t->n_compares; i++) {
        if (!kv_mark(kv, layout_shard(t->compares[i].key), snapshot))
            return false;
    }
    for (uint32_t i = 0; i < t->n_reads; i++) {
        const struct kv_read *read = &t->reads[i];
        unsigned shard = layout_shard(read->key);

        if (!kv_mark(kv, shard, snapshot) ||
            (read->op == KV_SCAN_CHANGED && !kv_mark(kv, shard, read->off)))
            return false;
    }
    return true;
}

static int read_at(struct kv *kv, uint64_t snapshot, const struct msg_txn *t, struct arena *a,
                   struct msg_txn_reply *ret)
{
    struct txn_run run = {
        .round = &kv->round,
        .arena = a,
        .overlay = &kv->read_overlay,
        .marks = kv->marks,
        .snapshot = snapshot,
        .txn = t,
        .time = kv_date(kv),
    };

    overlay_reset(&kv->read_overlay);
    return kv_txn_run(&run, ret);
}

int kv_read_at(struct kv *kv, struct prefetch *p, uint64_t snapshot, const struct msg_txn *t,
               struct arena *a, struct msg_txn_reply *ret)
{
    int err = kv->broken ? kv->broken : txn_check_at(t, kv->shards);

    if (err)
        return err;
    if (!kv_serves(kv, t))
        return -ERR_WRONG_GROUP;
    if (!has_marks(kv, snapshot, t))
        return -ERR_NOT_FOUND;
    if (!p)
        return read_at(kv, snapshot, t, a, ret);
    round_try_begin(&kv->round, p);
    err = read_at(kv, snapshot, t, a, ret);
    if (err == STORE_MISS) {
        read_set_at_mark(kv, snapshot, t);
        if (round_try_may_wait(&kv->round))
            err = read_at(kv, snapshot, t, a, ret);
    }
    round_try_end(&kv->round);
    return err;
}

/* --- commands --------------------------------------------------------------------------------- */

int apply_bodies(struct kv *kv, const struct kv_entry *e, struct bytes in,
                 const struct kv_sink *sink)
{
    if (in.n > 0)
        return apply_status(kv, e, sink, -ERR_INVALID);
    for (unsigned i = 0; i < kv->shards; i++) {
        if (shard_served(kv_shard(kv, i)) && !kv->marks[i].bodies)
            apply_put_marks_row(kv, i);
    }
    return apply_status(kv, e, sink, 0);
}

int apply_pages(struct kv *kv, const struct kv_entry *e, struct bytes in,
                const struct kv_sink *sink)
{
    const uint8_t one[8] = {1};

    if (in.n > 0 || kv->round.has_pages)
        return apply_status(kv, e, sink, in.n > 0 ? -ERR_INVALID : 0);
    round_put(&kv->round, layout_pages_key(&kv->arena), bytes_of(one, sizeof(one)));
    kv->round.has_pages = kv->round.has_body = true; /* earlier entries may have left some */
    return apply_status(kv, e, sink, 0);
}

/* A prepared part would later write a version that the mark sees. */
static bool may_mark(const struct kv *kv, unsigned shard, uint64_t until)
{
    const struct kv_shard *s = kv_shard(kv, shard);

    return shard_served(s) && s->index <= until && kv_prepared_on(kv, shard) == 0;
}

static int add_mark(struct kv *kv, unsigned shard, uint64_t snapshot)
{
    struct bytes key = layout_mark_key(&kv->arena, shard, snapshot);
    uint64_t counter;
    uint8_t p[8];
    int err = apply_counter(kv, shard, &counter);

    if (err)
        return err;
    if (!kv->marks[shard].bodies)
        apply_put_marks_row(kv, shard);
    put_le64(p, counter);
    apply_touched(kv, key);
    round_put(&kv->round, key, bytes_of(p, sizeof(p)));
    shard_marks_add(&kv->marks[shard], (struct kv_mark){snapshot, counter});
    return 0;
}

int apply_mark(struct kv *kv, const struct kv_entry *e, struct bytes in, const struct kv_sink *sink)
{
    struct msg_marked reply = {0};
    struct msg_mark_set m;

    if (dec_mark_set(in, &kv->arena, &m) < 0 || m.snapshot == 0)
        return apply_status(kv, e, sink, -ERR_INVALID);
    reply.shards = arena_array(&kv->arena, kv->shards, sizeof(*reply.shards));
    for (uint16_t i = 0; i < kv->shards; i++) {
        if (!may_mark(kv, i, m.until))
            continue;
        bool adds = !kv_mark(kv, i, m.snapshot) && kv->marks[i].n < MARKS_MAX;
        int err = adds ? add_mark(kv, i, m.snapshot) : 0;
        if (err)
            return err;
        const struct kv_mark *mark = kv_mark(kv, i, m.snapshot);
        if (mark)
            reply.shards[reply.n_shards++] = (struct kv_version){i, mark->counter};
    }
    enc_reset(&kv->reply);
    enc_marked(&kv->reply, &reply);
    return apply_answer(kv, e, sink, MSG_marked, enc_view(&kv->reply));
}

static void drop_marks(struct kv *kv, unsigned shard, const struct msg_mark_drop *drop)
{
    struct shard_marks *m = &kv->marks[shard];
    unsigned before = m->n;

    for (uint32_t i = 0; i < drop->n_marks; i++) {
        if (!shard_marks_remove(m, drop->marks[i].snapshot))
            continue;
        struct bytes key = layout_mark_key(&kv->arena, shard, drop->marks[i].snapshot);
        apply_touched(kv, key);
        round_delete(&kv->round, key);
    }
    if (m->n == before || m->history_bytes == 0)
        return;
    m->sweep = m->cursor.n > 0 ? SWEEP_TWICE : SWEEP_DUE;
    apply_put_marks_row(kv, shard);
}

int apply_mark_drop(struct kv *kv, const struct kv_entry *e, struct bytes in,
                    const struct kv_sink *sink)
{
    struct msg_mark_drop m;

    if (dec_mark_drop(in, &kv->arena, &m) < 0)
        return apply_status(kv, e, sink, -ERR_INVALID);
    for (unsigned i = 0; i < kv->shards; i++) {
        if (shard_served(kv_shard(kv, i)))
            drop_marks(kv, i, &m);
    }
    return apply_status(kv, e, sink, 0);
}
