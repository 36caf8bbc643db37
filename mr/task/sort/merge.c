/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/task/sort/merge.h"

#include <string.h>

#define PREFIX_WORDS 3
#define READ_AHEAD   192 /* bytes */

struct run {
    struct spill_reader reader;
    struct record rec;
    uint64_t prefix[PREFIX_WORDS]; /* of the key, big endian, zero padded; all ones at the end */
    bool ended;
};

struct merge {
    struct run *runs;
    size_t n;
    size_t *loser; /* loser[0]: the winner; loser[1..n): losers of the inner matches */
    bool started;
    struct enc key, sum, next_sum; /* of the last group */
    bool have;                     /* the winner's record is not consumed yet */
};

static inline uint64_t key_word(struct bytes key, size_t at)
{
    uint64_t v = 0;
    if (at >= key.n)
        return 0;
    if (key.n >= 8) {
        size_t from = MIN(at, key.n - 8);
        return get_be64(key.p + from) << 8 * (at - from);
    }
    for (size_t i = 0; i < key.n; i++)
        v |= (uint64_t)key.p[i] << (56 - 8 * i);
    return v;
}

static int advance(struct run *r)
{
    int rc = spill_next(&r->reader, &r->rec);
    if (rc < 0)
        return rc;
    r->ended = rc == 0;
    /* The processor cannot follow so many runs by itself. */
    __builtin_prefetch((const void *)((uintptr_t)r->rec.key.p + READ_AHEAD));
    for (size_t i = 0; i < PREFIX_WORDS; i++)
        r->prefix[i] = rc ? key_word(r->rec.key, 8 * i) : UINT64_MAX;
    return 0;
}

/* Does run a come before run b? */
static inline bool before(const struct merge *m, size_t a, size_t b)
{
    const struct run *x = &m->runs[a], *y = &m->runs[b];
    for (size_t i = 0; i < PREFIX_WORDS; i++)
        if (x->prefix[i] != y->prefix[i])
            return x->prefix[i] < y->prefix[i];
    if (x->ended || y->ended)
        return !x->ended || (y->ended && a < b);
    size_t n = x->rec.key.n;
    int c = n == y->rec.key.n && n <= sizeof x->prefix ? 0 : bytes_cmp(x->rec.key, y->rec.key);
    return c ? c < 0 : a < b;
}

/* Plays run `a` from its leaf to the root; losers stay behind. */
static void replay(struct merge *m, size_t a)
{
    for (size_t node = (a + m->n) / 2; node > 0; node /= 2) {
        size_t other = m->loser[node];
        size_t swap =
            (a ^ other) & -(size_t)before(m, other, a); /* a branch would be mispredicted */
        m->loser[node] = other ^ swap;
        a ^= swap;
    }
    m->loser[0] = a;
}

/* Winner of the subtree at `node`; fills the losers below. Depth is log2(MERGE_WAYS). */
static size_t build(struct merge *m, size_t node)
{
    if (node >= m->n)
        return node - m->n;
    size_t a = build(m, node * 2), b = build(m, node * 2 + 1);
    bool first = before(m, a, b);
    m->loser[node] = first ? b : a;
    return first ? a : b;
}

int merge_create(const struct merge_source *s, size_t n, struct merge **ret)
{
    ASSERT(n <= MERGE_WAYS);
    struct merge *m = g_new0(struct merge, 1);
    int rc = 0;
    m->n = n;
    m->runs = g_new0(struct run, MAX(n, 1));
    m->loser = g_new0(size_t, MAX(n, 1));
    for (size_t i = 0; i < n; i++)
        spill_reader_init(&m->runs[i].reader, s[i].fd, s[i].off, s[i].bytes);
    for (size_t i = 0; i < n && rc == 0; i++)
        rc = advance(&m->runs[i]);
    if (rc < 0) {
        merge_destroy(m);
        return rc;
    }
    if (n)
        m->loser[0] = build(m, 1);
    *ret = m;
    return 0;
}

void merge_destroy(struct merge *m)
{
    if (!m)
        return;
    for (size_t i = 0; i < m->n; i++)
        spill_reader_finish(&m->runs[i].reader);
    g_free(m->runs);
    g_free(m->loser);
    enc_finish(&m->key);
    enc_finish(&m->sum);
    enc_finish(&m->next_sum);
    g_free(m);
}

int merge_next(struct merge *m, struct record *ret)
{
    if (!m->n)
        return 0;
    size_t w = m->loser[0];
    if (m->started && !m->have) {
        int rc = advance(&m->runs[w]);
        if (rc < 0)
            return rc;
        replay(m, w);
        w = m->loser[0];
    }
    m->started = true;
    m->have = false;
    if (m->runs[w].ended) {
        m->have = true;
        return 0;
    }
    *ret = m->runs[w].rec;
    return 1;
}

static void keep_key(struct merge *m, struct bytes key)
{
    m->key.n = 0;
    enc_raw(&m->key, key.p, key.n);
}

static int add_partial(struct merge *m, struct bytes partial, bool first)
{
    if (first) {
        m->sum.n = 0;
        enc_raw(&m->sum, partial.p, partial.n);
        return 0;
    }
    if (partial_add_to(m->sum.p, m->sum.n, partial, &m->next_sum))
        return 0;
    struct enc before = m->sum;
    m->sum = m->next_sum;
    m->next_sum = before;
    return partial_add(enc_view(&before), partial, &m->sum);
}

int merge_next_sum(struct merge *m, partial_reader *read, void *ctx, struct record *ret)
{
    struct record r;
    bool any = false;
    int rc = merge_next(m, &r);
    if (rc <= 0)
        return rc;
    keep_key(m, r.key);
    do {
        struct bytes partial = r.value;
        rc = read ? read(ctx, &r, &partial) : 1;
        if (rc > 0) {
            rc = add_partial(m, partial, !any);
            any = true;
        }
        if (rc == 0)
            rc = merge_next(m, &r);
    } while (rc > 0 && bytes_eq(r.key, enc_view(&m->key)));
    if (rc < 0)
        return rc;
    m->have = true; /* the next group's first: give it again */
    *ret = (struct record){enc_view(&m->key), any ? enc_view(&m->sum) : BYTES_NONE, any};
    return 1;
}

int merge_next_unique(struct merge *m, struct record *ret)
{
    bool first = !m->started;
    int rc;
    while ((rc = merge_next(m, ret)) > 0 && !first && bytes_eq(ret->key, enc_view(&m->key)))
        ;
    if (rc > 0)
        keep_key(m, ret->key);
    return rc;
}
