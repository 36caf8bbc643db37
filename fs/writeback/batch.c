/* SPDX-License-Identifier: Apache-2.0 */
#include "fs/writeback/batch.h"

#include "cluster/base/codec.h"

#define WRITE_FRAMING 32
/* A node rewrites at most 16 MiB of values for one transaction (cluster/kv/txn.h), and may allocate twice a
 * value's length for each WRITE or TRUNCATE. */
#define PATCHES_MAX (MIB(16) / (2 * BATCH_PATCHED_MAX))
/* This limit counts all that was ever added to a batch, because replaced values stay in the
 * arena. */
#define MEMORY_MAX (BATCH_BYTES_MAX + KIB(512))

static_assert(BATCH_BYTES_MAX + KIB(64) < TXN_BYTES_MAX, "a batch fits a transaction");
static_assert(BATCH_SHARDS_MAX <= TXN_COMPARES_MAX, "each shard can have a fence");

struct totals {
    size_t writes, patches, bytes;
};

struct batch_write {
    struct kv_write w;
    struct batch_write *next;
};

struct batch_key {
    struct bytes key;
    struct batch_write *first, *last;
    struct batch_key *next;
};

/* The shards that a batch writes or fences. A shard without a fence has epoch 0. */
struct shard_set {
    struct batch_fence at[BATCH_SHARDS_MAX];
    unsigned n;
};

struct batch {
    struct arena arena;
    GHashTable *by_key; /* struct bytes -> struct batch_key */
    struct batch_key *keys;
    struct totals totals;
    size_t memory;
    struct shard_set shards;
};

struct batch *batch_create(void)
{
    struct batch *b = g_new0(struct batch, 1);
    b->by_key = g_hash_table_new(bytes_key_hash, bytes_key_equal);
    return b;
}

void batch_destroy(struct batch *b)
{
    if (!b)
        return;
    g_hash_table_destroy(b->by_key);
    arena_finish(&b->arena);
    g_free(b);
}

static bool is_patch(const struct kv_write *w)
{
    return w->op == KV_WRITE || w->op == KV_TRUNCATE;
}

static size_t write_bytes(const struct kv_write *w)
{
    return WRITE_FRAMING + w->key.n + w->value.n;
}

static void totals_add(struct totals *t, const struct kv_write *w)
{
    t->writes++;
    t->patches += is_patch(w);
    t->bytes += write_bytes(w);
}

static bool shards_add(struct shard_set *s, struct batch_fence f)
{
    for (unsigned i = 0; i < s->n; i++) {
        if (s->at[i].shard != f.shard)
            continue;
        if (s->at[i].epoch == 0)
            s->at[i].epoch = f.epoch;
        return f.epoch == 0 || f.epoch == s->at[i].epoch;
    }
    if (s->n == BATCH_SHARDS_MAX)
        return false;
    s->at[s->n++] = f;
    return true;
}

static bool shards_add_entry(struct shard_set *s, const struct batch_entry *e)
{
    bool fits = true;
    for (uint32_t i = 0; i < e->n_fences && fits; i++)
        fits = shards_add(s, e->fences[i]);
    for (uint32_t i = 0; i < e->n_writes && fits; i++)
        fits = shards_add(s, (struct batch_fence){.shard = get_be16(e->writes[i].key.p)});
    return fits;
}

bool batch_fits(const struct batch *b, const struct batch_entry *e)
{
    static const struct batch empty;
    b = b ? b : &empty;
    struct totals t = b->totals;
    struct shard_set shards = b->shards;
    for (uint32_t i = 0; i < e->n_writes; i++)
        totals_add(&t, &e->writes[i]);
    return t.writes <= TXN_WRITES_MAX && t.patches <= PATCHES_MAX && t.bytes <= BATCH_BYTES_MAX &&
           b->memory + (t.bytes - b->totals.bytes) <= MEMORY_MAX && shards_add_entry(&shards, e);
}

static struct batch_key *need_key(struct batch *b, struct bytes key)
{
    struct batch_key *k = g_hash_table_lookup(b->by_key, &key);
    if (k)
        return k;
    k = arena_alloc(&b->arena, sizeof(*k));
    *k = (struct batch_key){.key = arena_copy(&b->arena, key), .next = b->keys};
    b->keys = k;
    g_hash_table_insert(b->by_key, &k->key, k);
    return k;
}

static void drop_writes(struct batch *b, struct batch_key *k)
{
    for (const struct batch_write *old = k->first; old; old = old->next) {
        b->totals.writes--;
        b->totals.patches -= is_patch(&old->w);
        b->totals.bytes -= write_bytes(&old->w);
    }
    k->first = k->last = NULL;
}

/* Whether the write updates a counter. Such writes commute, provided that each addition follows a
 * WRITE that makes the value long enough. */
static bool is_counting(const struct kv_write *w)
{
    return (w->op == KV_ADD64 && w->arg % 8 == 0) || (w->op == KV_WRITE && w->value.n == 0);
}

/* Folds w into an earlier write of the same kind and offset. False: there is none. */
static bool merge_counting(struct batch *b, struct batch_key *k, const struct kv_write *w)
{
    struct kv_write *same = NULL;
    for (struct batch_write *old = k->first; old; old = old->next) {
        if (!is_counting(&old->w))
            same = NULL;
        else if (old->w.op == w->op && old->w.arg == w->arg)
            same = &old->w;
    }
    if (same && w->op == KV_ADD64) {
        uint8_t *sum = arena_alloc(&b->arena, 8);
        put_le64(sum, get_le64(same->value.p) + get_le64(w->value.p));
        same->value = bytes_of(sum, 8);
        b->memory += 8;
    }
    return same;
}

static void add_write(struct batch *b, const struct kv_write *w)
{
    bool replaces = w->op == KV_PUT || w->op == KV_DELETE;
    ASSERT(replaces || is_patch(w) || w->op == KV_ADD64);
    struct batch_key *k = need_key(b, w->key);
    if (is_counting(w) && merge_counting(b, k, w))
        return;
    if (replaces)
        drop_writes(b, k);
    struct batch_write *copy = arena_alloc(&b->arena, sizeof(*copy));
    *copy = (struct batch_write){
        .w = {.op = w->op, .key = k->key, .arg = w->arg, .value = arena_copy(&b->arena, w->value)}};
    *(k->last ? &k->last->next : &k->first) = copy;
    k->last = copy;
    totals_add(&b->totals, w);
    b->memory += write_bytes(w);
}

void batch_add(struct batch *b, const struct batch_entry *e)
{
    bool fits = shards_add_entry(&b->shards, e);
    ASSERT(fits);
    for (uint32_t i = 0; i < e->n_writes; i++)
        add_write(b, &e->writes[i]);
}

bool batch_writes(const struct batch *b, struct bytes key)
{
    return g_hash_table_contains(b->by_key, &key);
}

size_t batch_bytes(const struct batch *b)
{
    return b->totals.bytes;
}

struct msg_txn batch_message(const struct batch *b, struct arena *a)
{
    struct msg_txn m = {.compares = arena_array(a, BATCH_SHARDS_MAX, sizeof(*m.compares)),
                        .writes = arena_array(a, b->totals.writes + 1, sizeof(*m.writes))};
    for (unsigned i = 0; i < b->shards.n; i++) {
        const struct batch_fence *f = &b->shards.at[i];
        if (f->epoch == 0)
            continue;
        uint8_t *key = arena_alloc(a, 2);
        put_be16(key, f->shard);
        m.compares[m.n_compares++] =
            (struct kv_compare){.op = KV_DELEGATED, .key = bytes_of(key, 2), .arg = f->epoch};
    }
    for (const struct batch_key *k = b->keys; k; k = k->next)
        for (const struct batch_write *w = k->first; w; w = w->next)
            m.writes[m.n_writes++] = w->w;
    return m;
}
