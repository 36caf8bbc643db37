/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/kv/inline_damage.h"

#include "cluster/kv/snapshot/history.h"
#include "cluster/kv/state.h"
#include "cluster/store/pages/damage.h"

/* Of a range of client keys, or of `lo` alone if `hi` is empty. */
static int check_keys(const struct kv *kv, struct bytes lo, struct bytes hi)
{
    struct arena a CLEANUP(arena_finish) = {0};
    struct damaged_value v;
    layout_data_range(&a, lo, hi.n > 0 ? hi : arena_key_after(&a, lo), &lo, &hi);
    if (!pages_find_damage(kv->store->pages, lo, &a, &v) || bytes_cmp(v.key, hi) >= 0)
        return 0;
    return v.is_lost ? STORE_LOST : STORE_DAMAGED;
}

/* For an operation that needs bytes of the value from `off` on. */
static int check_body(struct kv *kv, struct bytes key, uint64_t off)
{
    struct arena a CLEANUP(arena_finish) = {0};
    struct damaged_value damaged;
    struct value v;
    if (history_get(&kv->round, layout_data_key(&a, key), HISTORY_NOW, &a, &v) < 0 || !v.apart ||
        off >= value_size(&v))
        return 0;
    key = layout_body_key(&a, layout_shard(key), value_body_name(&v));
    if (!pages_find_damage(kv->store->pages, key, &a, &damaged) || !bytes_eq(damaged.key, key))
        return 0;
    return damaged.is_lost ? STORE_LOST : STORE_DAMAGED;
}

static struct bytes in_source(struct arena *a, struct bytes key, struct bytes source)
{
    uint8_t *p = memcpy(arena_alloc(a, key.n), key.p, key.n);
    memcpy(p, source.p, MIN(source.n, key.n));
    return bytes_of(p, key.n);
}

static int check_write(struct kv *kv, const struct kv_write *w)
{
    struct arena a CLEANUP(arena_finish) = {0};
    const bool is_blind = w->op == KV_PUT || w->op == KV_DELETE || w->op == KV_DELETE_RANGE;
    if (is_blind && kv->marks[layout_shard(w->key)].n == 0)
        return 0;
    const bool is_range = w->op == KV_DELETE_RANGE || w->op == KV_CLONE;
    int err = check_keys(kv, w->key, is_range ? w->hi : BYTES_NONE);
    if (err == 0 && (w->op == KV_ADD64 || w->op == KV_MAX64 || w->op == KV_TIME64))
        err = check_body(kv, w->key, 0);
    if (err == 0 && w->op == KV_CLONE)
        err = check_keys(kv, in_source(&a, w->key, w->value), in_source(&a, w->hi, w->value));
    return err;
}

int kv_check_inline_damage(struct kv *kv, const struct msg_txn *t)
{
    int err = 0;
    if (pages_count_damage(kv->store->pages).damaged == 0)
        return 0;
    for (uint32_t i = 0; i < t->n_compares && err == 0; i++) {
        const struct kv_compare *c = &t->compares[i];
        if (c->op != KV_EMPTY_RANGE)
            err = check_keys(kv, c->key, BYTES_NONE);
        if (err == 0 && c->op == KV_BYTES)
            err = check_body(kv, c->key, 0);
    }
    for (uint32_t i = 0; i < t->n_reads && err == 0; i++) {
        const struct kv_read *r = &t->reads[i];
        if (r->op == KV_GET || r->off != KV_SCAN_KEYS)
            err = check_keys(kv, r->key, r->op == KV_GET ? BYTES_NONE : r->hi);
        if (err == 0 && r->op == KV_GET)
            err = check_body(kv, r->key, r->off);
    }
    for (uint32_t i = 0; i < t->n_writes && err == 0; i++)
        err = check_write(kv, &t->writes[i]);
    return err;
}
