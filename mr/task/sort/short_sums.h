/* SPDX-License-Identifier: Apache-2.0 */
/*
 * short_sums.h - sums by key, for keys of at most 15 bytes and whole numbers: what makes counting fast. It may
 * have the least or the largest number of each key as well, or what makes an average.
 *
 * An open-addressing table whose places hold the whole key, so that adding to a sum touches one cache
 * line, and compares two numbers. Other keys and values are the combiner's own business (combine.h),
 * which also decides when this is full. One thread.
 */
#pragma once

#include <endian.h>
#include <stdckdint.h>
#include "mr/base/hash.h"

#define SHORT_KEY_MAX 15

/* The bytes of a key, then zeros; the last byte is their number + 1, so no key is all zeros. */
struct short_key {
    uint64_t a, b; /* little-endian */
    uint64_t hash; /* not mr_hash */
};

struct short_sum {
    uint64_t a, b; /* 0, 0: a free place */
    int64_t sum;
};

/* Of an average, `sum` is the sum times this, plus the number of values, which is less. So places need
 * not be larger, which would slow down all others. */
#define SHORT_COUNT (1 << 24)

struct short_sums {
    struct short_sum *at;
    size_t size, used; /* size is a power of two */
};

void short_sums_init(struct short_sums *s);
void short_sums_finish(struct short_sums *s);
void short_sums_clear(struct short_sums *s);

static inline uint64_t short_hash(uint64_t a, uint64_t b)
{
    return hash_mix(a ^ MR_HASH_A, b ^ MR_HASH_B);
}

/* Memory can be read up to `end`, which lies behind the key: mostly that allows to do without a branch
 * for each length. */
static inline struct short_key short_key_of(struct bytes key, const uint8_t *end)
{
    /* From 16 - n on there are n times 0xff, then zeros. */
    static const uint8_t masks[32] = {[0 ... 15] = 0xff};
    const uint8_t *p = key.p;
    uint64_t a = 0, b = 0;
    size_t n = key.n;
    if (end - p >= 16) {
        a = hash_load64(p) & hash_load64(masks + 16 - n);
        b = hash_load64(p + 8) & hash_load64(masks + 24 - n);
    } else if (n >= 8) {
        a = hash_load64(p);
        b = hash_load64(p + n - 8) >> 8 >> 8 * (SHORT_KEY_MAX - n);
    } else if (n >= 4) {
        a = hash_load32(p) | hash_load32(p + n - 4) << 8 * (n - 4);
    } else if (n) {
        a = p[0] | (uint64_t)p[n / 2] << 8 * (n / 2) | (uint64_t)p[n - 1] << 8 * (n - 1);
    }
    b |= (uint64_t)(n + 1) << 56;
    return (struct short_key){a, b, short_hash(a, b)};
}
/* Or is the place free? */
static inline bool short_sum_is(const struct short_sum *x)
{
    return x->b != 0;
}
/* The key as it was, in buf. */
struct bytes short_sum_key(const struct short_sum *x, uint8_t buf[16]);

static inline void short_sums_prefetch(const struct short_sums *s, const struct short_key *k)
{
    __builtin_prefetch(&s->at[k->hash & (s->size - 1)], 1);
}
/* For a key that is not there. */
void short_sums_put(struct short_sums *s, const struct short_key *k, int64_t n);

/* The key's place, or the free one where it belongs. */
static inline struct short_sum *short_sums_find(const struct short_sums *s,
                                                const struct short_key *k)
{
    size_t at = k->hash & (s->size - 1);
    while (short_sum_is(&s->at[at]) && (s->at[at].a != k->a || s->at[at].b != k->b))
        at = (at + 1) & (s->size - 1);
    return &s->at[at];
}

/* The one of both that is less, if `least`, or else larger. */
static inline void short_sums_choose(struct short_sums *s, const struct short_key *k, int64_t n,
                                     bool least)
{
    struct short_sum *x = short_sums_find(s, k);
    if (!short_sum_is(x))
        short_sums_put(s, k, n);
    else if (n != x->sum && (n < x->sum) == least)
        x->sum = n;
}

/* Adds one value to an average. False: there is no room for the sum or the count, which stay as they were. */
static inline NODISCARD bool short_sums_average(struct short_sums *s, const struct short_key *k,
                                                int64_t n)
{
    struct short_sum *x = short_sums_find(s, k);
    int64_t sum;
    if (ckd_mul(&n, n, SHORT_COUNT))
        return false;
    if (!short_sum_is(x)) {
        short_sums_put(s, k, n + 1);
        return true;
    }
    if ((uint64_t)x->sum % SHORT_COUNT == SHORT_COUNT - 1 || ckd_add(&sum, x->sum, n + 1))
        return false;
    x->sum = sum;
    return true;
}

/* False: the sum would have more than 64 bits, and stays as it was. */
static inline NODISCARD bool short_sums_add(struct short_sums *s, const struct short_key *k,
                                            int64_t n)
{
    struct short_sum *x = short_sums_find(s, k);
    int64_t sum;
    if (!short_sum_is(x)) {
        short_sums_put(s, k, n);
        return true;
    }
    if (ckd_add(&sum, x->sum, n))
        return false;
    x->sum = sum;
    return true;
}
