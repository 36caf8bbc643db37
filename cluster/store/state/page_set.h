/* SPDX-License-Identifier: Apache-2.0 */
/* page_set.h - pages: the units in which an edited value (store.h) is written, verified and repaired. */
#pragma once

#include "cluster/base/limits.h"

#define PAGE_BYTES      4096u
#define VALUE_PAGES_MAX ((unsigned)(VALUE_MAX / PAGE_BYTES))

/* Pages of one value, by number. Stored and sent as it is. */
struct page_set {
    uint8_t bits[VALUE_PAGES_MAX / 8];
};

static inline bool page_set_has(const struct page_set *s, unsigned page)
{
    return s->bits[page / 8] >> (page % 8) & 1;
}

static inline void page_set_add(struct page_set *s, unsigned page)
{
    s->bits[page / 8] |= (uint8_t)(1u << (page % 8));
}

static inline unsigned page_set_count(const struct page_set *s)
{
    unsigned n = 0;
    for (size_t i = 0; i < sizeof(s->bits); i++)
        n += (unsigned)__builtin_popcount(s->bits[i]);
    return n;
}
