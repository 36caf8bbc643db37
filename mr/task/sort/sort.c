/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/task/sort/sort.h"

#include <endian.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>

#define FIRST      KIB(64)
#define SMALL      MIB(1)
#define HUGE_PAGE  MIB(2)
#define FEW_ITEMS  16 /* are sorted by insertion */
#define DIGIT_BITS 11 /* at most */
/* Keys this deep share a long prefix: plain comparisons cost no more, and recursion stays bounded. */
#define DEPTH_MAX 512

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
static inline uint64_t key_chunk(const struct sort_buffer *s, uint32_t ref, size_t depth)
{
    const uint8_t *p = s->base + ref;
    size_t n = sort_load32(p);
    uint64_t v;
    memcpy(&v, p + SORT_HEAD + depth, 8);
    return be64toh(v) & (depth + 8 <= n ? UINT64_MAX : ~(UINT64_MAX >> 8 * (n - depth)));
}

/* Sorting jumps about in memory, so with small pages it mostly waits for the page tables. A small
 * task does not get as far as the first huge page, and need not clear one. */
static void *prefer_huge_pages(uint8_t *p, size_t n)
{
    size_t skip = SMALL + -((uintptr_t)p + SMALL) % HUGE_PAGE;
    if (n > skip + HUGE_PAGE)
        (void)madvise(p + skip, (n - skip) / HUGE_PAGE * HUGE_PAGE, MADV_HUGEPAGE);
    return p;
}

/* Growing copies, and leaves holes of memory behind; memory that is never touched costs nothing. So what is not
 * small gets all of its room at once. */
static void *enlarge(void *p, size_t *cap, size_t want, size_t room)
{
    *cap = MAX(MAX(*cap * 2, want), *cap < SMALL ? FIRST : room);
    return prefer_huge_pages(g_realloc(p, *cap + SORT_PADDING), *cap);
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
    ASSERT(partition < PARTITIONS_MAX);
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

/* Each step is stable, so equal keys stay in the order in which they were added. */

static void sort_keys(const struct sort_buffer *s, struct sort_item *v, size_t n, size_t depth);

static int compare_items(const void *a, const void *b, void *arg)
{
    const struct sort_item *x = a, *y = b;
    const struct sort_buffer *s = arg;
    int c = bytes_cmp(sort_record(s, x->ref).key, sort_record(s, y->ref).key);
    return c ? c : (x->ref > y->ref) - (x->ref < y->ref);
}

static void sort_few(struct sort_item *v, size_t n)
{
    for (size_t i = 1; i < n; i++) {
        const struct sort_item x = v[i];
        size_t j = i;
        for (; j && v[j - 1].chunk > x.chunk; j--)
            v[j] = v[j - 1];
        v[j] = x;
    }
}

/* Two runs of bits of a chunk. Text varies in few bits of each byte, so one would often be too little. */
struct digit {
    unsigned shift[2], bits[2];
};

/* The highest of the bits that vary, for about as many buckets as items. */
static struct digit choose_digit(uint64_t varying, size_t n)
{
    struct digit d = {0};
    unsigned left = MIN(g_bit_storage(n) + 1, DIGIT_BITS);
    for (unsigned i = 0; i < 2 && varying && left; i++) {
        unsigned top = g_bit_storage(varying);
        d.bits[i] = MIN(left, (top - 1) % 8 + 1);
        d.shift[i] = top - d.bits[i];
        left -= d.bits[i];
        varying &= (UINT64_C(1) << d.shift[i]) - 1;
    }
    return d;
}

static inline size_t digit_of(struct digit d, uint64_t chunk)
{
    return (chunk >> d.shift[0] & ((1u << d.bits[0]) - 1)) << d.bits[1] |
           (chunk >> d.shift[1] & ((1u << d.bits[1]) - 1));
}

/* Turns the sizes of buckets into their beginnings. */
static void accumulate(uint32_t *at, size_t buckets)
{
    for (uint32_t b = 0, sum = 0; b < buckets; b++) {
        uint32_t n = at[b];
        at[b] = sum;
        sum += n;
    }
}

/* By chunk alone. Each level of the recursion settles six bits or more. */
static void sort_chunks(struct sort_item *v, size_t n, struct sort_item *spare)
{
    uint32_t at[1 << DIGIT_BITS];
    uint64_t varying = 0;
    if (n <= FEW_ITEMS) {
        sort_few(v, n);
        return;
    }
    for (size_t i = 1; i < n; i++)
        varying |= v[i].chunk ^ v[0].chunk;
    if (!varying)
        return;
    const struct digit d = choose_digit(varying, n);
    const size_t buckets = (size_t)1 << (d.bits[0] + d.bits[1]);
    memset(at, 0, buckets * sizeof *at);
    for (size_t i = 0; i < n; i++)
        at[digit_of(d, v[i].chunk)]++;
    accumulate(at, buckets);
    for (size_t i = 0; i < n; i++)
        spare[at[digit_of(d, v[i].chunk)]++] = v[i];
    memcpy(v, spare, n * sizeof *v);
    size_t done = 0; /* neighbouring small buckets are sorted in one go */
    for (size_t b = 0, from = 0; b < buckets; from = at[b++]) {
        if (at[b] - from <= FEW_ITEMS)
            continue;
        sort_few(v + done, from - done);
        sort_chunks(v + from, at[b] - from, spare);
        done = at[b];
    }
    sort_few(v + done, n - done);
}

/* All of v have the same first `depth` bytes (zero padded): those whose key ends there come first,
 * the shortest first. The others go on with their next 8 bytes. */
static void sort_equal(const struct sort_buffer *s, struct sort_item *v, size_t n, size_t depth)
{
    size_t ended = 0, longer = 0;
    if (depth > DEPTH_MAX) {
        qsort_r(v, n, sizeof *v, compare_items, (void *)(uintptr_t)s);
        return;
    }
    for (size_t i = 0; i < n; i++) {
        struct sort_item x = v[i];
        sort_prefetch(s, v, i, n);
        x.chunk = sort_load32(s->base + x.ref);
        if (x.chunk > depth) {
            x.chunk = key_chunk(s, x.ref, depth);
            s->spare[longer++] = x;
        } else {
            v[ended++] = x;
        }
    }
    memcpy(v + ended, s->spare, longer * sizeof *v);
    sort_chunks(v, ended, s->spare);
    sort_keys(s, v + ended, longer, depth);
}

/* The chunks are the bytes from `depth` on, and all before them are equal. */
static void sort_keys(const struct sort_buffer *s, struct sort_item *v, size_t n, size_t depth)
{
    sort_chunks(v, n, s->spare);
    for (size_t from = 0, ahead = 0, to; from < n; from = to) {
        for (ahead = MAX(ahead, from + 1); ahead < MIN(from + 4 * (size_t)SORT_AHEAD, n); ahead++) {
            bool equal = v[ahead].chunk == v[ahead - 1].chunk; /* then both records will be read */
            __builtin_prefetch(s->base + (size_t)v[ahead].ref * equal);
            __builtin_prefetch(s->base + (size_t)v[ahead - 1].ref * equal);
        }
        for (to = from + 1; to < n && v[to].chunk == v[from].chunk;)
            to++;
        if (to - from > 1)
            sort_equal(s, v + from, to - from, depth + 8);
    }
}

void sort_run(struct sort_buffer *s)
{
    uint32_t at[PARTITIONS_MAX] = {0};
    struct sort_item *items = s->items;
    size_t cap = s->items_cap;
    if (s->spare_cap < s->n_items * sizeof *items) {
        g_free(s->spare);
        s->spare_cap = cap;
        s->spare = prefer_huge_pages(g_malloc(cap), cap);
    }
    for (size_t i = 0; i < s->n_items; i++)
        at[items[i].partition]++;
    accumulate(at, PARTITIONS_MAX);
    for (size_t i = 0; i < s->n_items; i++)
        s->spare[at[items[i].partition]++] = items[i];
    s->items = s->spare;
    s->items_cap = s->spare_cap;
    s->spare = items;
    s->spare_cap = cap;
    for (size_t p = 0, from = 0; from < s->n_items; from = at[p++])
        sort_keys(s, s->items + from, at[p] - from, 0);
}
