/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/task/sort/sort.h"

#include <endian.h>
#include <stdlib.h>
#include <string.h>

#define FIRST KIB(64)
#define SMALL MIB(1)
/* Sorting begins with one step by partition and by so many bits of the key. */
#define FIRST_BITS    8
#define BUCKETS_FIRST KIB(16)

void sort_init(struct sort_buffer *s, size_t budget)
{
    *s = (struct sort_buffer){.budget = budget, .room = budget};
}

void sort_finish(struct sort_buffer *s)
{
    g_free(s->base);
    g_free(s->items);
    g_free(s->spare);
    *s = (struct sort_buffer){0};
}

void sort_clear(struct sort_buffer *s)
{
    s->used = 0;
    s->n_items = 0;
}

static void store32(uint8_t *p, uint32_t v)
{
    memcpy(p, &v, 4);
}

/* Bytes of the key from `depth` on as a number; what lies beyond its end counts as zeros. */
static uint64_t key_chunk(const struct sort_buffer *s, uint32_t ref, size_t depth)
{
    const uint8_t *p = s->base + ref;
    size_t n = sort_load32(p);
    uint64_t v = 0;
    if (depth + 8 <= n)
        memcpy(&v, p + SORT_HEAD + depth, 8);
    else if (depth < n)
        memcpy(&v, p + SORT_HEAD + depth, n - depth);
    return be64toh(v);
}

/* Growing copies, and leaves holes of memory behind; memory that is never touched costs nothing. So what is not
 * small gets all of its room at once. */
static void *enlarge(void *p, size_t *cap, size_t want, size_t room)
{
    *cap = MAX(MAX(*cap * 2, want), *cap < SMALL ? FIRST : room);
    return g_realloc(p, *cap);
}

static bool grow(struct sort_buffer *s, size_t need)
{
    size_t want = s->used + need;
    bool first = s->n_items == 0;
    if (!first && want + (s->n_items + 1) * SORT_ITEM_ROOM > s->budget)
        return false;
    if (want > UINT32_MAX)
        return false;
    if (want > s->cap)
        s->base = enlarge(s->base, &s->cap, want, s->room);
    size_t bytes = (s->n_items + 1) * sizeof *s->items;
    if (bytes > s->items_cap)
        s->items = enlarge(s->items, &s->items_cap, bytes, s->room / 2);
    return true;
}

bool sort_add_ref(struct sort_buffer *s, uint32_t partition, const struct record *r,
                  uint32_t *ret_ref)
{
    size_t need = (SORT_HEAD + r->key.n + r->value.n + 3) & ~(size_t)3;
    if (!grow(s, need))
        return false;
    uint32_t ref = (uint32_t)s->used;
    uint8_t *p = s->base + ref;
    store32(p, (uint32_t)r->key.n);
    store32(p + 4, r->has_value ? (uint32_t)r->value.n + 1 : 0);
    if (r->key.n)
        memcpy(p + SORT_HEAD, r->key.p, r->key.n);
    if (r->value.n)
        memcpy(p + SORT_HEAD + r->key.n, r->value.p, r->value.n);
    s->used += need;
    s->items[s->n_items++] = (struct sort_item){key_chunk(s, ref, 0), ref, partition};
    *ret_ref = ref;
    return true;
}

bool sort_add(struct sort_buffer *s, uint32_t partition, const struct record *r)
{
    uint32_t ref;
    return sort_add_ref(s, partition, r, &ref);
}

/* --- the sort --------------------------------------------------------------------------------- */

static void swap_items(struct sort_item *a, struct sort_item *b)
{
    struct sort_item t = *a;
    *a = *b;
    *b = t;
}

static uint64_t pivot_of(const struct sort_item *v, size_t n, uint64_t *seed)
{
    uint64_t c[3];
    for (int i = 0; i < 3; i++) {
        *seed = *seed * UINT64_C(6364136223846793005) + UINT64_C(1442695040888963407);
        c[i] = v[(*seed >> 33) % n].chunk;
    }
    uint64_t lo = MIN(c[0], c[1]), hi = MAX(c[0], c[1]);
    return c[2] < lo ? lo : MIN(c[2], hi);
}

/* Moves the items below `limit` to the front, and returns their number. It has no branch that depends on
 * them, because that would be mispredicted half of the time. */
static size_t move_less(struct sort_item *v, size_t n, uint64_t limit)
{
    size_t less = 0;
    for (size_t i = 0; i < n; i++) {
        struct sort_item x = v[i];
        v[i] = v[less];
        v[less] = x;
        less += x.chunk < limit;
    }
    return less;
}

/* Three-way by chunk: [0, *lt) less, [*lt, *gt) equal, [*gt, n) greater than the pivot. */
static void partition3(struct sort_item *v, size_t n, uint64_t pivot, size_t *ret_lt,
                       size_t *ret_gt)
{
    size_t lt = move_less(v, n, pivot);
    *ret_lt = lt;
    *ret_gt = pivot == UINT64_MAX ? n : lt + move_less(v + lt, n - lt, pivot + 1);
}

/* By chunk alone; used where all chunks differ. */
static void sort_chunks(struct sort_item *v, size_t n, uint64_t *seed)
{
    while (n > 16) {
        size_t lt, gt;
        partition3(v, n, pivot_of(v, n, seed), &lt, &gt);
        if (lt < n - gt) {
            sort_chunks(v, lt, seed);
            v += gt;
            n -= gt;
        } else {
            sort_chunks(v + gt, n - gt, seed);
            n = lt;
        }
    }
    for (size_t i = 1; i < n; i++)
        for (size_t j = i; j && v[j - 1].chunk > v[j].chunk; j--)
            swap_items(&v[j - 1], &v[j]);
}

static void sort_keys(const struct sort_buffer *s, struct sort_item *v, size_t n, size_t depth,
                      uint64_t *seed);

/* Keys this deep share a long prefix: plain comparisons cost no more, and recursion stays bounded.
 */
#define DEPTH_MAX 512

static int compare_items(const void *a, const void *b, void *arg)
{
    const struct sort_item *x = a, *y = b;
    const struct sort_buffer *s = arg;
    int c = bytes_cmp(sort_record(s, x->ref).key, sort_record(s, y->ref).key);
    return c ? c : (x->ref > y->ref) - (x->ref < y->ref);
}

/* All of v have the same first depth + 8 bytes (zero padded): those whose key ends there come
 * first, shortest first and in the order they were added; the others go on with their next 8 bytes.
 */
static void sort_equal(const struct sort_buffer *s, struct sort_item *v, size_t n, size_t depth,
                       uint64_t *seed)
{
    size_t ended = 0;
    if (n < 2)
        return;
    if (depth >= DEPTH_MAX) {
        qsort_r(v, n, sizeof *v, compare_items, (void *)(uintptr_t)s);
        return;
    }
    for (size_t i = 0; i < n; i++) {
        sort_prefetch(s, v, i, n);
        uint64_t len = sort_load32(s->base + v[i].ref);
        if (len > depth + 8)
            continue;
        v[i].chunk = len << 32 | v[i].ref;
        swap_items(&v[ended++], &v[i]);
    }
    sort_chunks(v, ended, seed);
    for (size_t i = ended; i < n; i++)
        v[i].chunk = key_chunk(s, v[i].ref, depth + 8);
    sort_keys(s, v + ended, n - ended, depth + 8, seed);
}

static void sort_keys(const struct sort_buffer *s, struct sort_item *v, size_t n, size_t depth,
                      uint64_t *seed)
{
    while (n > 1) {
        size_t lt, gt;
        partition3(v, n, pivot_of(v, n, seed), &lt, &gt);
        sort_equal(s, v + lt, gt - lt, depth, seed);
        if (lt < n - gt) {
            sort_keys(s, v, lt, depth, seed);
            v += gt;
            n -= gt;
        } else {
            sort_keys(s, v + gt, n - gt, depth, seed);
            n = lt;
        }
    }
}

static size_t bucket_of(const struct sort_item *x, unsigned bits)
{
    return bits ? (size_t)x->partition << bits | x->chunk >> (64 - bits) : x->partition;
}

/* Counting sort into buckets, each of which can be sorted on its own. Returns where they begin. */
static size_t *distribute(struct sort_buffer *s, size_t buckets, unsigned bits)
{
    size_t *start = g_new0(size_t, buckets + 1), sum = 0;
    if (s->spare_cap < s->n_items * sizeof *s->items) {
        g_free(s->spare);
        s->spare_cap = s->items_cap;
        s->spare = g_malloc(s->spare_cap);
    }
    for (size_t i = 0; i < s->n_items; i++)
        start[bucket_of(&s->items[i], bits)]++;
    for (size_t b = 0; b <= buckets; b++) {
        size_t n = start[b];
        start[b] = sum;
        sum += n;
    }
    /* This moves each start to the next one. */
    for (size_t i = 0; i < s->n_items; i++)
        s->spare[start[bucket_of(&s->items[i], bits)]++] = s->items[i];
    memmove(start + 1, start, buckets * sizeof *start);
    start[0] = 0;
    struct sort_item *items = s->items;
    s->items = s->spare;
    s->spare = items;
    size_t cap = s->items_cap;
    s->items_cap = s->spare_cap;
    s->spare_cap = cap;
    return start;
}

void sort_run(struct sort_buffer *s)
{
    uint64_t seed = s->n_items;
    uint32_t partitions = 0;
    for (size_t i = 0; i < s->n_items; i++)
        partitions = MAX(partitions, s->items[i].partition + 1);
    size_t buckets = (size_t)partitions << FIRST_BITS;
    bool fine = buckets <= BUCKETS_FIRST && buckets < s->n_items / 4;
    if (!fine)
        buckets = partitions;
    size_t *start = distribute(s, buckets, fine ? FIRST_BITS : 0);
    for (size_t b = 0; b < buckets; b++)
        sort_keys(s, s->items + start[b], start[b + 1] - start[b], 0, &seed);
    g_free(start);
}
