/* SPDX-License-Identifier: Apache-2.0 */
/*
 * aggregate.h - the partial result of @sum, @min, @max or @avg for one key and one column, as
 * long as it has a value of at most 38 digits. partial.h is the general case.
 *
 * Map tasks start an aggregate and the reduce completes it, so it is also a value in map output.
 * The encoding is self-describing:
 *
 *     le64                                     a sum that is a 64-bit integer
 *     u8 kind, u8 places, le128 digits         any other (decimal.h)
 *     the same, le64 count                     an average
 *
 * The result does not depend on the order in which values and aggregates are added.
 */
#pragma once

#include "cluster/base/codec.h"
#include "mr/base/record.h"
#include "mr/task/builtin/decimal.h"

enum aggregate_kind { AGGREGATE_SUM, AGGREGATE_MIN, AGGREGATE_MAX, AGGREGATE_AVG };

struct aggregate {
    struct decimal value; /* of an average, the sum */
    uint64_t n;           /* values in it */
    enum aggregate_kind kind;
};

#define AGGREGATE_BYTES         26
#define AGGREGATE_INTEGER_BYTES 8
#define AGGREGATE_DIGITS_AT     2
#define AGGREGATE_COUNT_AT      18

/* Or does it choose one of its values? */
static inline bool aggregate_sums(enum aggregate_kind kind)
{
    return kind == AGGREGATE_SUM || kind == AGGREGATE_AVG;
}

/* Of the encoding that begins with the kind. */
static inline size_t aggregate_full_size(enum aggregate_kind kind)
{
    return kind == AGGREGATE_AVG ? AGGREGATE_BYTES : AGGREGATE_BYTES - 8;
}

/* Writes that encoding, without the count. */
static inline void aggregate_store(uint8_t *p, enum aggregate_kind kind, struct decimal d)
{
    p[0] = (uint8_t)kind;
    p[1] = (uint8_t)d.places;
    put_le64(p + AGGREGATE_DIGITS_AT, (uint64_t)d.digits);
    put_le64(p + AGGREGATE_DIGITS_AT + 8, (uint64_t)(d.digits >> 64));
}

static inline __int128 aggregate_digits(const uint8_t *p)
{
    unsigned __int128 high = get_le64(p + AGGREGATE_DIGITS_AT + 8);
    return (__int128)(high << 64 | get_le64(p + AGGREGATE_DIGITS_AT));
}
/* The lower half of its digits, and whether that is all. */
static inline int64_t aggregate_low(const uint8_t *p)
{
    return (int64_t)get_le64(p + AGGREGATE_DIGITS_AT);
}
static inline bool aggregate_is_low(const uint8_t *p)
{
    return get_le64(p + AGGREGATE_DIGITS_AT + 8) == (uint64_t)(aggregate_low(p) >> 63);
}

/* The bare integer within the encoding of a single sum, if it is one. Anything else stays. */
static inline struct bytes aggregate_shorten(struct bytes b)
{
    bool integer = b.n == aggregate_full_size(AGGREGATE_SUM) && b.p[0] == AGGREGATE_SUM &&
                   !b.p[1] && aggregate_is_low(b.p);
    return integer ? bytes_of(b.p + AGGREGATE_DIGITS_AT, AGGREGATE_INTEGER_BYTES) : b;
}

/* A sum, so far. */
static inline struct aggregate aggregate_of(int64_t v)
{
    return (struct aggregate){.value = {.digits = v}, .n = 1};
}
/* The bytes, escaped and shortened for a message; g_free. */
char *excerpt(struct bytes b);
/* Both are of one kind. -ERR_TOO_BIG: the sum has too many digits. */
NODISCARD int aggregate_add(struct aggregate *to, const struct aggregate *t);
struct decimal aggregate_result(const struct aggregate *t);

/* The result points into buf. */
struct bytes aggregate_encode(const struct aggregate *t, uint8_t buf[AGGREGATE_BYTES]);
/* The same, but never as a bare integer. */
struct bytes aggregate_encode_full(const struct aggregate *t, uint8_t buf[AGGREGATE_BYTES]);
/* -ERR_CORRUPT: the record's value is not an aggregate. */
NODISCARD int aggregate_decode(const struct record *r, struct aggregate *ret);
