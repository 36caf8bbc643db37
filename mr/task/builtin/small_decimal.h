/* SPDX-License-Identifier: Apache-2.0 */
/*
 * small_decimal.h - the fast path for decimals (decimal.h) of 64 bits and few places. Pure.
 *
 * SMALL_ADDITIONS of them can be given the same places and added within 38 digits, so that cannot fail, and an
 * encoded aggregate (aggregate.h) can be updated in place.
 */
#pragma once

#include "mr/task/builtin/aggregate.h"

#define SMALL_PLACES    16
#define SMALL_ADDITIONS 1000

struct small_decimal {
    int64_t digits;
    unsigned places;
};

/* One to eight bytes, all digits but for one point, without a branch on their number. */
static inline bool small_decimal_read_word(const uint8_t *p, size_t n, struct small_decimal *ret)
{
    const uint64_t each = UINT64_C(0x0101010101010101);
    uint64_t w = (get_le64(p) ^ each * '0') << (64 - 8 * n);
    uint64_t others =
        (((w + each * (0x80 - 10)) | w) >> 7) & each; /* 1 in each byte that is no digit */
    unsigned places = 0;
    if (others) {
        if (n == 1 || others & (others - 1) || (w & others * 0xff) != others * ('.' ^ '0'))
            return false;
        places = (unsigned)__builtin_clzll(others) / 8;
        w = (w & (others - 1)) << 8 | (w & -(others << 8));
    }
    w = (w * 10 + (w >> 8)) & UINT64_C(0x00ff00ff00ff00ff);
    w = (w * 100 + (w >> 16)) & UINT64_C(0x0000ffff0000ffff);
    *ret = (struct small_decimal){(uint32_t)(w * 10000 + (w >> 32)), places};
    return true;
}

/* As decimal_read; false also if the number is not small. Reads up to eight bytes beyond the text. */
static inline bool small_decimal_read(struct bytes text, struct small_decimal *ret)
{
    struct decimal d;
    size_t minus = *text.p == '-', n = text.n - minus;
    if (n - 1 < 8 && small_decimal_read_word(text.p + minus, n, ret)) {
        ret->digits *= 1 - 2 * (int64_t)minus;
        return true;
    }
    if (decimal_read(text, &d) < 0 || d.digits != (int64_t)d.digits || d.places > SMALL_PLACES)
        return false;
    *ret = (struct small_decimal){(int64_t)d.digits, d.places};
    return true;
}

/* Is that the value of this encoded aggregate? */
static inline bool small_decimal_is_in(const uint8_t *aggregate)
{
    return aggregate[1] <= SMALL_PLACES && aggregate_is_low(aggregate);
}

/* As aggregate_add, on an aggregate of this kind that was small some additions ago.
 * count: the values that `d` stands for. */
static inline void small_decimal_add_to(uint8_t *to, enum aggregate_kind kind,
                                        struct small_decimal d, uint64_t count)
{
    const unsigned places = to[1];
    __int128 x = aggregate_sums(kind) ? aggregate_digits(to) : aggregate_low(to), y = d.digits;
    if (__builtin_expect(places != d.places, false)) {
        for (unsigned i = places; i < d.places; i++)
            x *= 10;
        for (unsigned i = d.places; i < places; i++)
            y *= 10;
    }
    if (aggregate_sums(kind))
        aggregate_store(to, kind, (struct decimal){x + y, MAX(places, d.places)});
    else if (x == y ? d.places > places : (y < x) == (kind == AGGREGATE_MIN))
        aggregate_store(to, kind, (struct decimal){d.digits, d.places});
    if (kind == AGGREGATE_AVG)
        put_le64(to + AGGREGATE_COUNT_AT, get_le64(to + AGGREGATE_COUNT_AT) + count);
}
