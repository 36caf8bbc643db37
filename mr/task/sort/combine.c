/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/task/sort/combine.h"

#include <string.h>
#include "cluster/base/err.h"

#define SLOTS_FIRST 4096
/* What a short key takes: its place in a table that is half empty at least, and its record when a run
 * is written. */
#define SHORT_ROOM 160
/* So many keys show whether keys come again: of fewer than one in VAIN_SHARE they do not. */
#define VAIN_AFTER    32768
#define VAIN_SHARE    16
#define CACHED_KEYS   8192 /* a table of so many is fast without waiting */
#define WAITING_BYTES 256  /* of a key and its value, at most */

static void add_waiting(struct combiner *c);

void combine_init(struct combiner *c, uint32_t partitions, size_t budget)
{
    *c = (struct combiner){.partitions = partitions, .n_slots = SLOTS_FIRST};
    c->budget = MIN(budget, GIB(2)); /* sort_buffer takes 4 GiB */
    sort_init(&c->buffer, c->budget);
    c->buffer.budget = SIZE_MAX; /* has_room looks after it */
    short_sums_init(&c->shorts);
    c->slots = g_new0(struct combine_slot, c->n_slots);
}

void combine_finish(struct combiner *c)
{
    sort_finish(&c->buffer);
    short_sums_finish(&c->shorts);
    enc_finish(&c->sum);
    enc_finish(&c->waiting_bytes);
    g_free(c->slots);
    c->slots = NULL;
}

void combine_clear(struct combiner *c)
{
    short_sums_clear(&c->shorts);
    sort_clear(&c->buffer);
    if (c->n_used)
        memset(c->slots, 0, c->n_slots * sizeof *c->slots);
    c->n_used = c->n_long = c->n_waiting = 0;
    c->waiting_bytes.n = 0;
    c->in_vain = false;
}

static bool has_room(const struct combiner *c)
{
    const struct sort_buffer *b = &c->buffer;
    size_t used = b->used + b->n_items * SORT_ITEM_ROOM + c->shorts.used * SHORT_ROOM;
    return used < c->budget || used == 0;
}

/* --- short keys ------------------------------------------------------------------------------- */

size_t combine_ones(struct combiner *c, const struct bytes *keys, size_t n, const uint8_t *end)
{
    const struct aggregate one = aggregate_of(1);
    struct short_key k[COMBINE_BATCH];
    ASSERT(n <= COMBINE_BATCH);
    if (!has_room(c))
        return 0;
    for (size_t i = 0; i < n; i++)
        if (keys[i].n <= SHORT_KEY_MAX) {
            k[i] = short_key_of(keys[i], end);
            short_sums_prefetch(&c->shorts, &k[i]);
        }
    for (size_t i = 0; i < n; i++)
        if (keys[i].n > SHORT_KEY_MAX || !short_sums_add(&c->shorts, &k[i], 1))
            if (combine_add(c, keys[i], &one) < 0)
                return i;
    return n;
}

static struct aggregate aggregate_at(const struct combiner *c, const struct short_sum *x)
{
    struct aggregate t = {{.digits = x->sum}, 1, c->kind};
    if (c->kind == AGGREGATE_AVG) {
        t.n = (uint64_t)x->sum % SHORT_COUNT;
        t.value.digits = (x->sum - (int64_t)t.n) / SHORT_COUNT;
    }
    return t;
}

struct sort_buffer *combine_records(struct combiner *c)
{
    struct short_sums *s = &c->shorts;
    uint8_t key[16], value[AGGREGATE_BYTES];
    add_waiting(c);
    for (size_t i = 0; i < s->size && s->used; i++) {
        if (!short_sum_is(&s->at[i]))
            continue;
        struct aggregate t = aggregate_at(c, &s->at[i]);
        struct record r = {short_sum_key(&s->at[i], key), aggregate_encode(&t, value), true};
        ASSERT(sort_add(&c->buffer, mr_partition(mr_hash(r.key.p, r.key.n), c->partitions), &r));
    }
    short_sums_clear(s);
    return &c->buffer;
}

/* --- all others ------------------------------------------------------------------------------- */

static void double_slots(struct combiner *c)
{
    size_t n = c->n_slots * 2;
    struct combine_slot *slots = g_new0(struct combine_slot, n);
    for (size_t i = 0; i < c->n_slots; i++) {
        if (!c->slots[i].ref)
            continue;
        size_t at = c->slots[i].tag & (n - 1);
        while (slots[at].ref)
            at = (at + 1) & (n - 1);
        slots[at] = c->slots[i];
    }
    g_free(c->slots);
    c->slots = slots;
    c->n_slots = n;
}

/* Memory can be read up to `end`. That of a long key also decides its partition. */
static inline uint64_t table_hash(struct bytes key, const uint8_t *end)
{
    return key.n <= SHORT_KEY_MAX ? short_key_of(key, end).hash : mr_hash(key.p, key.n);
}

static uint32_t add_record(struct combiner *c, struct bytes key, uint64_t hash,
                           struct bytes partial)
{
    uint32_t ref;
    const struct record r = {key, partial, true};
    if (c->by_group)
        hash = mr_hash(key.p, strnlen((const char *)key.p, key.n));
    else if (key.n <= SHORT_KEY_MAX)
        hash = mr_hash(key.p, key.n);
    ASSERT(sort_add_ref(&c->buffer, mr_partition(hash, c->partitions), &r, &ref));
    return ref;
}

/* If the sum does not fit into the key's record, the key gets another one. */
static void add_hashed(struct combiner *c, struct bytes key, uint64_t hash, struct bytes partial)
{
    c->n_long++;
    if (c->n_used == VAIN_AFTER && c->n_long < VAIN_AFTER + VAIN_AFTER / VAIN_SHARE)
        c->in_vain = true;
    if (c->in_vain) {
        add_record(c, key, hash, partial);
        return;
    }
    uint32_t tag = (uint32_t)(hash >> 32);
    size_t at = tag & (c->n_slots - 1);
    for (; c->slots[at].ref; at = (at + 1) & (c->n_slots - 1)) {
        if (c->slots[at].tag != tag)
            continue;
        uint32_t ref = c->slots[at].ref - 1;
        struct record r = sort_record(&c->buffer, ref);
        if (!bytes_eq(r.key, key))
            continue;
        if (partial_add_to(sort_value(&c->buffer, ref), r.value.n, partial, &c->sum))
            return;
        break;
    }
    c->n_used += !c->slots[at].ref;
    c->slots[at] = (struct combine_slot){tag, add_record(c, key, hash, partial) + 1};
    if (c->n_used * 2 > c->n_slots)
        double_slots(c);
}

static const struct combine_slot *first_slot(const struct combiner *c, uint64_t hash)
{
    return &c->slots[(hash >> 32) & (c->n_slots - 1)];
}

static void add_waiting(struct combiner *c)
{
    const struct combine_waiting *end = c->waiting + c->n_waiting;
    for (const struct combine_waiting *w = c->waiting; w < end; w++) {
        const struct combine_slot *likely = first_slot(c, w->hash);
        if (likely->ref && likely->tag == w->hash >> 32)
            __builtin_prefetch(c->buffer.base + likely->ref - 1 + SORT_HEAD);
    }
    for (const struct combine_waiting *w = c->waiting; w < end; w++) {
        const uint8_t *p = c->waiting_bytes.p + w->at;
        add_hashed(c, bytes_of(p, w->key), w->hash, bytes_of(p + w->key, w->partial));
    }
    c->n_waiting = 0;
    c->waiting_bytes.n = 0;
}

static void add_long(struct combiner *c, struct bytes key, struct bytes partial)
{
    uint64_t hash = table_hash(key, key.p + key.n);
    if (c->n_used < CACHED_KEYS || c->in_vain || !key.n || key.n + partial.n > WAITING_BYTES) {
        add_hashed(c, key, hash, partial);
        return;
    }
    __builtin_prefetch(first_slot(c, hash));
    c->waiting[c->n_waiting++] = (struct combine_waiting){hash, (uint32_t)c->waiting_bytes.n,
                                                          (uint32_t)key.n, (uint32_t)partial.n};
    enc_raw(&c->waiting_bytes, key.p, key.n);
    enc_raw(&c->waiting_bytes, partial.p, partial.n);
    if (c->n_waiting == COMBINE_WAITING)
        add_waiting(c);
}

/* At least 16 bytes of both can be read. */
static inline bool padded_equal(const uint8_t *a, const uint8_t *b, size_t n)
{
    if (n > SHORT_KEY_MAX)
        return memcmp(a, b, n) == 0;
    struct short_key x = short_key_of(bytes_of(a, n), a + 16),
                     y = short_key_of(bytes_of(b, n), b + 16);
    return !((x.a ^ y.a) | (x.b ^ y.b));
}

/* In three passes, so that the cache misses of a large table overlap. */
void combine_find(struct combiner *c, const struct bytes *keys, size_t n, size_t size,
                  uint8_t **ret)
{
    const struct combine_slot *slots = c->slots;
    const size_t mask = c->n_slots - 1;
    uint32_t tags[COMBINE_BATCH];
    size_t found = 0;
    ASSERT(n <= COMBINE_BATCH);
    for (size_t i = 0; i < n; i++) {
        tags[i] = (uint32_t)(table_hash(keys[i], keys[i].p + 16) >> 32);
        __builtin_prefetch(&slots[tags[i] & mask]);
    }
    for (size_t i = 0; i < n; i++) {
        size_t at = tags[i] & mask;
        while (slots[at].ref && slots[at].tag != tags[i])
            at = (at + 1) & mask;
        ret[i] = slots[at].ref ? c->buffer.base + slots[at].ref - 1 : NULL;
        __builtin_prefetch(ret[i]);
    }
    for (size_t i = 0; i < n; i++) {
        uint8_t *p = ret[i];
        bool fits = p && sort_load32(p) == keys[i].n && sort_load32(p + 4) == size + 1 &&
                    padded_equal(p + SORT_HEAD, keys[i].p, keys[i].n);
        ret[i] = fits ? p + SORT_HEAD + keys[i].n : NULL;
        found += fits;
    }
    c->n_long += found;
}

static bool is_whole(const struct aggregate *t)
{
    return !t->value.places && t->value.digits == (int64_t)t->value.digits;
}

static bool add_short(struct combiner *c, struct bytes key, const struct aggregate *t)
{
    if (key.n > SHORT_KEY_MAX || !is_whole(t))
        return false;
    struct short_key k = short_key_of(key, key.p + key.n);
    c->kind = t->kind;
    if (t->kind == AGGREGATE_SUM)
        return short_sums_add(&c->shorts, &k, (int64_t)t->value.digits);
    if (t->kind == AGGREGATE_AVG)
        return t->n == 1 && short_sums_average(&c->shorts, &k, (int64_t)t->value.digits);
    short_sums_choose(&c->shorts, &k, (int64_t)t->value.digits, t->kind == AGGREGATE_MIN);
    return true;
}

int combine_add(struct combiner *c, struct bytes key, const struct aggregate *t)
{
    uint8_t buf[AGGREGATE_BYTES];
    if (!has_room(c))
        return -ERR_BUSY;
    if (!add_short(c, key, t))
        add_long(c, key, aggregate_encode(t, buf));
    return 0;
}

int combine_add_partial(struct combiner *c, struct bytes key, struct bytes partial)
{
    struct aggregate t;
    if (!has_room(c))
        return -ERR_BUSY;
    if (!partial_may_be_whole(partial) || c->by_group || key.n > SHORT_KEY_MAX ||
        aggregate_decode(&(struct record){.value = partial}, &t) < 0 || !add_short(c, key, &t))
        add_long(c, key, partial);
    return 0;
}
