/* SPDX-License-Identifier: Apache-2.0 */
/* space_estimate.c - how much space a transaction frees, and how much it takes for copies. */
#include "cluster/kv/nowait.h"
#include "cluster/kv/snapshot/clone.h"
#include "cluster/kv/state.h"

struct balance {
    uint64_t frees, copies;
    bool missed; /* a listing ended early, so the sums are too low */
};

/* Returns how many bytes of an old value of this size the write removes or replaces. */
static uint64_t replaced(const struct kv_write *w, uint64_t size)
{
    switch (w->op) {
    case KV_PUT:
    case KV_DELETE:
    case KV_DELETE_RANGE:
        return size;
    case KV_TRUNCATE:
        return size - MIN(w->arg, size);
    case KV_WRITE:
        return MIN(size - MIN(w->arg, size), w->value.n);
    }
    return 0;
}

static bool is_shared(struct kv *kv, unsigned shard, const struct value *v, struct arena *a)
{
    struct bytes row;

    return v->apart && kv->marks[shard].n_shared > 0 &&
           round_get(&kv->round, layout_shared_key(a, shard, value_body_name(v)), a, &row) == 0;
}

/* `row`: as round_names_open gives it. Errors are ignored, for the transaction meets them, too. */
static void count_row(struct kv *kv, const struct kv_write *w, struct bytes key, struct bytes row,
                      struct balance *sum)
{
    struct arena CLEANUP(arena_finish) a = {0};
    unsigned shard = layout_shard(key);
    struct value v;

    if (!shard_marks_need_row(&kv->marks[shard], row.n)) {
        sum->frees += replaced(w, row.n - MIN(row.n, VALUE_HEAD));
        return;
    }
    if ((!row.p && round_get(&kv->round, key, &a, &row) < 0) || value_decode(row, &v) < 0)
        return;
    uint64_t size = value_size(&v);
    if (!shard_marks_keep(&kv->marks[shard], v.version) && !is_shared(kv, shard, &v, &a))
        sum->frees += replaced(w, size);
    else if (size > HISTORY_INLINE_MAX) /* the rest of a value that is changed in part, too */
        sum->copies += (v.apart ? 0 : size) + size - replaced(w, size);
}

/* The keys are listed, and only those values are read that decide something. */
static void count_write(struct kv *kv, const struct kv_write *w, struct arena *a,
                        struct balance *sum)
{
    struct bytes lo, hi, key, row;
    uint64_t most = 1;

    if (w->op == KV_DELETE_RANGE) {
        layout_data_range(a, w->key, w->hi, &lo, &hi);
        most = w->arg;
    } else {
        lo = layout_data_key(a, w->key);
        hi = arena_key_after(a, lo);
    }
    if (bytes_cmp(lo, hi) >= 0)
        return;
    struct round_iter *it = round_names_open(&kv->round, lo, hi);
    for (; most > 0 && round_iter_next(it, &key, &row); most--)
        count_row(kv, w, key, row, sum);
    sum->missed |= round_iter_close(it) == STORE_MISS;
}

static struct balance count_all(struct kv *kv, const struct msg_txn *t, struct arena *a)
{
    struct balance sum = {0};

    if (clone_write(t))
        return (struct balance){.copies = CLONE_BYTES_MAX};
    for (uint32_t i = 0; !delegation_write(t) && i < t->n_writes; i++)
        count_write(kv, &t->writes[i], a, &sum);
    return sum;
}

int kv_try_space(struct kv *kv, struct prefetch *p, const struct msg_txn *t, uint64_t *ret_frees,
                 uint64_t *ret_copies)
{
    struct arena CLEANUP(arena_finish) a = {0};

    round_try_begin(&kv->round, p);
    struct balance sum = count_all(kv, t, &a);
    if (sum.missed && round_try_may_wait(&kv->round))
        sum = count_all(kv, t, &a);
    round_try_end(&kv->round);
    if (p->n_pending > 0)
        return STORE_MISS;
    *ret_frees = sum.frees;
    *ret_copies = sum.copies;
    return 0;
}
