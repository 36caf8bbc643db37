/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/base/buf.h"

struct buf *buf_alloc(size_t len)
{
    ASSERT(len <= SIZE_MAX - sizeof(struct buf));
    struct buf *b = g_malloc(sizeof(*b) + len);
    *b = (struct buf){.refs = 1, .len = len, .data = (uint8_t *)(b + 1)};
    return b;
}

struct buf *buf_take(void *memory, size_t len)
{
    struct buf *b = g_new(struct buf, 1);
    *b = (struct buf){.refs = 1, .is_taken = true, .len = len, .data = memory};
    return b;
}

struct buf *buf_copy(struct bytes b)
{
    struct buf *copy = buf_alloc(b.n);
    if (b.n)
        memcpy(copy->data, b.p, b.n);
    return copy;
}

bool buf_holds(const struct buf *holder, struct bytes b)
{
    if (!holder)
        return false;
    const struct buf *whole = holder->whole ? holder->whole : holder;
    const uintptr_t at = (uintptr_t)b.p - (uintptr_t)whole->data;
    return at <= whole->len && b.n <= whole->len - at;
}

struct buf *buf_share(struct buf *holder, struct bytes b)
{
    struct buf *whole = holder && holder->whole ? holder->whole : holder;
    if (!buf_holds(whole, b) || b.n < whole->len / 2)
        return buf_copy(b);
    struct buf *part = g_new(struct buf, 1);
    *part = (struct buf){
        .refs = 1, .len = b.n, .data = (uint8_t *)(uintptr_t)b.p, .whole = buf_ref(whole)};
    return part;
}

struct buf *buf_ref(struct buf *b)
{
    if (b) {
        unsigned before = __atomic_fetch_add(&b->refs, 1, __ATOMIC_RELAXED);
        ASSERT(before > 0 && before < UINT32_MAX);
    }
    return b;
}

void buf_unref(struct buf *b)
{
    if (!b)
        return;
    /* Release: our reads are over before another thread frees; acquire: we free after theirs. */
    unsigned before = __atomic_fetch_sub(&b->refs, 1, __ATOMIC_ACQ_REL);
    ASSERT(before > 0);
    if (before > 1)
        return;
    buf_unref(b->whole);
    if (b->is_taken)
        g_free(b->data);
    g_free(b);
}
