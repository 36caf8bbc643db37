/* SPDX-License-Identifier: Apache-2.0 */
/*
 * expansion.h - how far compressed input may expand: the key `expansion` of a job. Pure.
 *
 * Logs expand 2 to 40 times, and one that repeats a single message up to 500 times with xz. Mere newlines expand
 * 229 times with gzip -1 and 254 times with LZ4, but over 6,000 times with zstd, xz and bzip2. So no single ratio
 * tells them apart.
 */
#pragma once

#include <glib.h>
#include "mr/base/compression.h"

#define EXPANSION_FREE_BYTES GIB(10) /* of a file's text, to which no ratio applies */
#define EXPANSION_GZ_LZ4     200
#define EXPANSION_OTHERS     1000
#define EXPANSION_ANY        UINT32_MAX

struct expansion {
    uint32_t ratio;
    uint64_t free_bytes;
};

/* ratio: that of the spec, or 0. */
static inline struct expansion expansion_of(enum compression c, uint32_t ratio, uint64_t free_bytes)
{
    const bool is_weak = c == COMPRESSION_GZ || c == COMPRESSION_LZ4;
    return (struct expansion){ratio     ? ratio
                              : is_weak ? EXPANSION_GZ_LZ4
                                        : EXPANSION_OTHERS,
                              free_bytes};
}

/* For a split of `length` bytes in a file of `size`. No task sees all the text, so each has its share of the free
 * bytes. But a monotonous stretch in a large log must pass: it has to fill the split, and a tenth of those bytes. */
static inline void expansion_share(struct expansion *x, uint64_t length, uint64_t size)
{
    const double all = (double)x->free_bytes;
    const double share = all * (double)length / (double)MAX(size, 1);
    x->free_bytes = (uint64_t)CLAMP(MAX(share, (double)length * x->ratio), all / 10, all);
}

/* packed: the bytes from which this much text has come. */
static inline bool expansion_exceeded(const struct expansion *x, uint64_t packed, uint64_t text)
{
    return x->ratio != EXPANSION_ANY && text > x->free_bytes && text / x->ratio > packed;
}
