/* SPDX-License-Identifier: Apache-2.0 */
#include "fs/data/buffer.h"
#include "cluster/base/search.h"

#define EXTENT_OVERHEAD sizeof(struct extent)
#define EXTENT_MIN      512

static struct extent *at(const struct buffer *b, unsigned i)
{
    return &g_array_index(b->extents, struct extent, i);
}

static uint64_t end_of(const struct extent *e)
{
    return e->off + e->len;
}

/* Index of the first extent that ends at or behind off. */
static unsigned first_ending_at(const struct buffer *b, uint64_t off)
{
    return LOWER_BOUND(i, buffer_count(b), end_of(at(b, i)) < off);
}

static void reserve(struct buffer *b, struct extent *e, uint32_t want)
{
    if (want <= e->cap)
        return;
    uint32_t cap = MAX(e->cap, EXTENT_MIN);
    while (cap < want)
        cap *= 2;
    cap = (uint32_t)MIN(cap, FS_BLOCK);
    e->data = g_realloc(e->data, cap);
    b->bytes += cap - e->cap;
    e->cap = cap;
}

/* Joins extents [first, last) and [off, off + n) into one at place `first`. */
static void join(struct buffer *b, unsigned first, unsigned last, const uint8_t *p, uint32_t n,
                 uint64_t off)
{
    uint64_t lo = off, hi = off + n;
    if (first < last) {
        lo = MIN(lo, at(b, first)->off);
        hi = MAX(hi, end_of(at(b, last - 1)));
    }
    if (first < last && at(b, first)->off == lo) { /* the first one grows */
        struct extent *e = at(b, first);
        reserve(b, e, (uint32_t)(hi - lo));
    } else {
        struct extent e = {.off = lo};
        reserve(b, &e, (uint32_t)(hi - lo));
        g_array_insert_val(b->extents, first, e);
        b->bytes += EXTENT_OVERHEAD;
        last++;
    }
    struct extent *into = at(b, first);
    for (unsigned i = first + 1; i < last; i++) {
        struct extent *e = at(b, i);
        memcpy(into->data + (e->off - lo), e->data, e->len);
        b->bytes -= e->cap + EXTENT_OVERHEAD;
        g_free(e->data);
    }
    memcpy(into->data + (off - lo), p, n);
    into->len = (uint32_t)(hi - lo);
    if (last > first + 1)
        g_array_remove_range(b->extents, first + 1, last - first - 1);
}

static void write_in_block(struct buffer *b, const uint8_t *p, uint32_t n, uint64_t off)
{
    uint64_t block = off / FS_BLOCK;
    unsigned first = first_ending_at(b, off);
    /* One that touches from the block before stays apart. */
    while (first < b->extents->len && at(b, first)->off / FS_BLOCK < block)
        first++;
    unsigned last = first;
    while (last < b->extents->len && at(b, last)->off <= off + n &&
           at(b, last)->off / FS_BLOCK == block)
        last++;
    join(b, first, last, p, n, off);
}

void buffer_write(struct buffer *b, const void *p, size_t n, uint64_t off)
{
    b->only_awaited_pages = false;
    b->attrs.sets_mtime = false;
    const uint8_t *from = p;
    if (!b->extents)
        b->extents = g_array_new(FALSE, FALSE, sizeof(struct extent));
    while (n > 0) {
        uint32_t part = (uint32_t)MIN(n, FS_BLOCK - off % FS_BLOCK);
        write_in_block(b, from, part, off);
        from += part;
        off += part;
        n -= part;
    }
}

void buffer_overlay(const struct buffer *b, void *p, size_t n, uint64_t off)
{
    uint64_t end = off + n;
    for (unsigned i = first_ending_at(b, off); i < buffer_count(b) && !b->tail; i++) {
        const struct extent *e = at(b, i);
        if (e->off >= end)
            break;
        uint64_t lo = MAX(e->off, off), hi = MIN(end_of(e), end);
        if (lo < hi)
            memcpy((uint8_t *)p + (lo - off), e->data + (lo - e->off), hi - lo);
    }
}

bool buffer_gap(const struct buffer *b, uint64_t off, uint64_t end, uint64_t *ret_off,
                uint64_t *ret_end)
{
    for (unsigned i = first_ending_at(b, off); i < buffer_count(b) && off < end; i++) {
        const struct extent *e = at(b, i);
        if (e->off > off) {
            *ret_off = off;
            *ret_end = MIN(e->off, end);
            return true;
        }
        off = MAX(off, end_of(e));
    }
    if (off >= end)
        return false;
    *ret_off = off;
    *ret_end = end;
    return true;
}

bool buffer_covers(const struct buffer *b, uint64_t off, uint64_t n)
{
    uint64_t lo, hi;
    return !buffer_gap(b, off, off + n, &lo, &hi);
}

uint64_t buffer_end(const struct buffer *b)
{
    return buffer_count(b) ? end_of(at(b, b->extents->len - 1)) : 0;
}

/* b has got the data of `from`. */
static void inherit(struct buffer *b, struct buffer *from)
{
    ASSERT(!b->attrs.any && !from->attrs.any);
    b->plain |= from->plain;
    b->acknowledged |= from->acknowledged;
    b->only_awaited_pages &= from->only_awaited_pages;
    b->touch |= from->touch;
    b->indivisible |= from->indivisible;
    for (guint i = 0; from->waiters && i < from->waiters->len; i++)
        buffer_add_waiter(b, from->waiters->pdata[i]);
    (void)buffer_end_waiters(from, 0);
}

void buffer_merge(struct buffer *b, struct buffer *over)
{
    for (unsigned i = 0; i < buffer_count(over); i++)
        buffer_write(b, at(over, i)->data, at(over, i)->len, at(over, i)->off);
    inherit(b, over);
    buffer_finish(over);
}

bool buffer_continues(const struct buffer *b, const struct buffer *next)
{
    const uint64_t end = buffer_end(b);
    return !next->tail && buffer_count(next) > 0 && at(next, 0)->off == end &&
           buffer_covers(next, end, buffer_end(next) - end);
}

void buffer_extend(struct buffer *b, struct buffer *next)
{
    g_array_append_vals(b->extents, next->extents->data, next->extents->len);
    b->bytes += next->bytes;
    inherit(b, next);
    g_array_free(next->extents, TRUE);
    *next = (struct buffer){0};
}

uint64_t buffer_drop_first(struct buffer *b, unsigned count)
{
    uint64_t bytes = 0;
    for (unsigned i = 0; i < count; i++) {
        bytes += at(b, i)->cap + EXTENT_OVERHEAD;
        g_free(at(b, i)->data);
    }
    g_array_remove_range(b->extents, 0, count);
    b->bytes -= bytes;
    return bytes;
}

void buffer_add_waiter(struct buffer *b, struct write_waiter *w)
{
    if (!b->waiters)
        b->waiters = g_ptr_array_new();
    g_ptr_array_add(b->waiters, w);
    w->pending++;
}

void buffer_remove_waiter(struct buffer *b, struct write_waiter *w)
{
    while (b->waiters && g_ptr_array_remove_fast(b->waiters, w))
        b->only_awaited_pages = false;
}

bool buffer_end_waiters(struct buffer *b, int error)
{
    if (!b->waiters)
        return false;
    for (guint i = 0; i < b->waiters->len; i++) {
        struct write_waiter *w = b->waiters->pdata[i];
        w->pending--;
        w->error = w->error ? w->error : error;
    }
    g_ptr_array_unref(TAKE(b->waiters));
    return true;
}

void buffer_finish(struct buffer *b)
{
    ASSERT(!b->waiters);
    for (unsigned i = 0; i < buffer_count(b); i++)
        g_free(at(b, i)->data);
    if (b->extents)
        g_array_free(b->extents, TRUE);
    *b = (struct buffer){0};
}
