/* SPDX-License-Identifier: Apache-2.0 */
/*
 * delimiters.h - finds separators, quotes and newlines, 64 bytes at a time. Pure.
 *
 * SSE2 and NEON are part of every x86-64 and arm64 processor, so the choice is made when compiling.
 * delimiters_plain gives the same bits, and serves all other machines.
 */
#pragma once

#include "cluster/base/defs.h"
#if defined(__SSE2__)
#include <emmintrin.h>
#elif defined(__ARM_NEON) && defined(__AARCH64EL__)
#include <arm_neon.h>
#endif

#define DELIMITERS_BLOCK 64

/* Bit i is set if p[i] is a, b or a newline. */
static inline uint64_t delimiters_plain(const uint8_t *p, uint8_t a, uint8_t b)
{
    uint64_t bits = 0;
    for (unsigned i = 0; i < DELIMITERS_BLOCK; i++)
        bits |= (uint64_t)(p[i] == a || p[i] == b || p[i] == '\n') << i;
    return bits;
}

#if defined(__SSE2__)
static inline uint64_t delimiters_of_16(const uint8_t *p, uint8_t a, uint8_t b)
{
    __m128i v = _mm_loadu_si128((const __m128i *)(const void *)p);
    __m128i is = _mm_or_si128(_mm_cmpeq_epi8(v, _mm_set1_epi8((char)a)),
                              _mm_cmpeq_epi8(v, _mm_set1_epi8((char)b)));
    return (uint64_t)_mm_movemask_epi8(_mm_or_si128(is, _mm_cmpeq_epi8(v, _mm_set1_epi8('\n'))));
}

static inline uint64_t delimiters_vector(const uint8_t *p, uint8_t a, uint8_t b)
{
    return delimiters_of_16(p, a, b) | delimiters_of_16(p + 16, a, b) << 16 |
           delimiters_of_16(p + 32, a, b) << 32 | delimiters_of_16(p + 48, a, b) << 48;
}
#elif defined(__ARM_NEON) && defined(__AARCH64EL__)
/* NEON has no movemask: each match keeps its own bit, and pairwise sums gather them. */
static inline uint8x16_t delimiters_of_16(const uint8_t *p, uint8_t a, uint8_t b)
{
    uint8x16_t v = vld1q_u8(p);
    uint8x16_t is = vorrq_u8(vceqq_u8(v, vdupq_n_u8(a)), vceqq_u8(v, vdupq_n_u8(b)));
    return vandq_u8(vorrq_u8(is, vceqq_u8(v, vdupq_n_u8('\n'))),
                    vreinterpretq_u8_u64(vdupq_n_u64(0x8040201008040201)));
}

static inline uint64_t delimiters_vector(const uint8_t *p, uint8_t a, uint8_t b)
{
    uint8x16_t sums =
        vpaddq_u8(vpaddq_u8(delimiters_of_16(p, a, b), delimiters_of_16(p + 16, a, b)),
                  vpaddq_u8(delimiters_of_16(p + 32, a, b), delimiters_of_16(p + 48, a, b)));
    return vgetq_lane_u64(vreinterpretq_u64_u8(vpaddq_u8(sums, sums)), 0);
}
#else
#define delimiters_vector delimiters_plain
#endif

/* An iterator. The text must end with a newline, and DELIMITERS_BLOCK bytes after it must be readable. */
struct delimiters {
    const uint8_t *block;
    uint64_t bits; /* of the block, without those that were returned */
    uint8_t a, b;
};

static inline struct delimiters delimiters_from(const uint8_t *p, uint8_t a, uint8_t b)
{
    return (struct delimiters){p, delimiters_vector(p, a, b), a, b};
}

static inline __attribute__((always_inline)) const uint8_t *delimiters_next(struct delimiters *m)
{
    while (!m->bits) {
        m->block += DELIMITERS_BLOCK;
        m->bits = delimiters_vector(m->block, m->a, m->b);
    }
    const uint8_t *at = m->block + __builtin_ctzll(m->bits);
    m->bits &= m->bits - 1;
    return at;
}
