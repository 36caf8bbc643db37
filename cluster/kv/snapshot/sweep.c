/* SPDX-License-Identifier: Apache-2.0 */
/* sweep.c - walks a shard's history in bounded steps: to release old values, or to add them up. */
#include "cluster/kv/apply.h"
#include "cluster/kv/nowait.h"
#include "cluster/kv/read_set.h"

/* Returns how many old values the row had, or an error. */
typedef int visit_fn(void *arg, struct bytes key, struct bytes row);

/* One step from the cursor on. *ret_next is in the arena; empty: that was the last. */
static int walk(struct kv *kv, unsigned shard, struct bytes cursor, visit_fn *visit, void *arg,
                struct arena *a, struct bytes *ret_next)
{
    const struct fetch_range range = read_set_of_sweep(a, shard, cursor);
    struct round_iter *it = round_iter_open(&kv->round, range.lo, range.hi);
    struct bytes key, row, next = BYTES_NONE;
    size_t values = 0, bytes = 0;
    int n = 0;

    while (n >= 0 && round_iter_next(it, &key, &row)) {
        if (values >= SWEEP_VALUES || bytes >= range.bytes) {
            next = arena_copy(a, bytes_of(key.p + 3, key.n - 3));
            break;
        }
        n = visit(arg, key, row);
        values += (size_t)MAX(n, 1);
        bytes += row.n;
    }
    int err = round_iter_close(it);
    if (n < 0 || err)
        return n < 0 ? n : err;
    *ret_next = next;
    return 0;
}

/* --- SWEEP ------------------------------------------------------------------------------------ */

static int sweep_row(void *cow, struct bytes key, struct bytes row)
{
    return (int)cow_sweep_row(cow, key, row);
}

static void advance(struct kv *kv, unsigned shard, struct bytes next)
{
    struct shard_marks *m = &kv->marks[shard];

    if (m->history_bytes == 0)
        shard_marks_set_sweep(m, SWEEP_NONE, BYTES_NONE);
    else if (next.n > 0)
        shard_marks_set_sweep(m, m->sweep, next);
    else
        shard_marks_set_sweep(m, m->sweep == SWEEP_TWICE ? SWEEP_DUE : SWEEP_NONE, BYTES_NONE);
    apply_put_marks_row(kv, shard);
}

int apply_sweep(struct kv *kv, const struct kv_entry *e, struct bytes in,
                const struct kv_sink *sink)
{
    struct msg_sweep m;
    struct bytes next;

    if (dec_sweep(in, &kv->arena, &m) < 0 || m.shard >= kv->shards)
        return apply_status(kv, e, sink, -ERR_INVALID);
    if (!shard_served(kv_shard(kv, m.shard)))
        return apply_status(kv, e, sink, -ERR_WRONG_GROUP);
    if (!kv_sweep_due(kv, m.shard))
        return apply_status(kv, e, sink, 0);
    int err = walk(kv, m.shard, kv->marks[m.shard].cursor, sweep_row, &kv->cow, &kv->arena, &next);
    if (err || kv->cow.err)
        return err ? err : kv->cow.err;
    apply_put_cow(kv);
    advance(kv, m.shard, next);
    return apply_status(kv, e, sink, kv_sweep_due(kv, m.shard) ? -ERR_BUSY : 0);
}

static int dry_run(struct kv *kv, unsigned shard, struct arena *a)
{
    struct cow cow CLEANUP(cow_finish);
    struct bytes next;

    cow_init(&cow, &kv->round, kv->marks, a);
    int err = walk(kv, shard, kv->marks[shard].cursor, sweep_row, &cow, a, &next);
    return err ? err : cow.err;
}

int kv_try_sweep_inputs(struct kv *kv, struct prefetch *p, unsigned shard)
{
    struct arena CLEANUP(arena_finish) a = {0};
    const struct fetch_range range = read_set_of_sweep(&a, shard, kv->marks[shard].cursor);
    int err = prefetch_range(p, &kv->round.source, &range);

    if (err)
        return err;
    round_try_begin(&kv->round, p);
    err = dry_run(kv, shard, &a);
    if (err == STORE_MISS && round_try_may_wait(&kv->round))
        err = dry_run(kv, shard, &a);
    round_try_end(&kv->round);
    return p->n_pending > 0 ? STORE_MISS : err;
}

/* --- what marks hold -------------------------------------------------------------------------- */

struct tally {
    struct shard_marks named, others;
    uint64_t bytes;
    size_t prefix;
    GArray *sums;
    struct arena *arena;
};

/* A piece ends behind a row, and each mark sees at most one of its old values. */
static_assert(SWEEP_VALUES + SNAPSHOTS_MAX <= SCAN_ENTRIES_MAX);

static void add_to_sums(struct tally *t, struct bytes key, const struct old_value *old)
{
    struct bytes prefix = layout_client_key(t->arena, key);
    unsigned newest = t->named.n - 1;

    prefix.n = MIN(prefix.n, t->prefix);
    while (!old_value_is_at(old, t->named.all[newest].counter))
        newest--;
    const struct history_sum sum = {prefix, t->named.all[newest].snapshot,
                                    old_value_bytes(&old->value)};
    for (guint i = t->sums->len; i > 0; i--) {
        struct history_sum *s = &g_array_index(t->sums, struct history_sum, i - 1);

        if (!bytes_eq(s->prefix, prefix))
            break;
        if (s->snapshot == sum.snapshot) {
            s->bytes += sum.bytes;
            return;
        }
    }
    g_array_append_val(t->sums, sum);
}

static int tally_row(void *arg, struct bytes key, struct bytes row)
{
    struct tally *t = arg;
    struct old_value old;
    int n = 0, more;

    for (; (more = old_value_next(&row, &old)) > 0; n++) {
        if (!shard_marks_see(&t->named, &old))
            continue;
        if (!shard_marks_see(&t->others, &old))
            t->bytes += old_value_bytes(&old.value);
        if (t->prefix > 0)
            add_to_sums(t, key, &old);
    }
    return more < 0 ? more : n;
}

static void tally_init(struct tally *t, const struct shard_marks *m, const struct kv_held_query *q,
                       struct arena *a)
{
    *t = (struct tally){.prefix = q->prefix,
                        .sums = g_array_new(false, false, sizeof(struct history_sum)),
                        .arena = a};
    for (unsigned i = 0; i < m->n; i++) {
        size_t at = 0;

        while (at < q->n && q->snapshots[at] != m->all[i].snapshot)
            at++;
        shard_marks_add(at < q->n ? &t->named : &t->others, m->all[i]);
    }
}

static void tally_finish(struct tally *t)
{
    shard_marks_finish(&t->named);
    shard_marks_finish(&t->others);
    g_array_unref(t->sums);
}

int kv_history_held(struct kv *kv, struct prefetch *p, const struct kv_held_query *q,
                    struct arena *a, struct kv_held *ret)
{
    struct bytes next = BYTES_NONE;
    struct tally t;

    if (kv->broken)
        return kv->broken;
    if (q->shard >= kv->shards || q->cursor.n > KEY_MAX)
        return -ERR_INVALID;
    if (!shard_served(kv_shard(kv, q->shard)))
        return -ERR_WRONG_GROUP;
    if (p) {
        const struct fetch_range range = read_set_of_sweep(a, q->shard, q->cursor);

        prefetch_range(p, &kv->round.source, &range);
        if (p->n_pending > 0)
            return STORE_MISS;
        round_try_begin(&kv->round, p); /* so that the walk uses the fetched rows */
        (void)round_try_may_wait(&kv->round);
    }
    tally_init(&t, &kv->marks[q->shard], q, a);
    int err = t.named.n > 0 ? walk(kv, q->shard, q->cursor, tally_row, &t, a, &next) : 0;
    round_try_end(&kv->round);
    if (!err) {
        *ret = (struct kv_held){t.bytes, arena_array(a, t.sums->len, sizeof(*ret->sums)),
                                t.sums->len, next};
        for (guint i = 0; i < t.sums->len; i++)
            ret->sums[i] = g_array_index(t.sums, struct history_sum, i);
    }
    tally_finish(&t);
    return err;
}
