/* SPDX-License-Identifier: Apache-2.0 */
/*
 * partial.h - the partial result of a calculating built-in for one key, as it is stored in the
 * combiner and in map output: one aggregate for each value column. Pure.
 *
 * A single aggregate of at most 38 digits is encoded as in aggregate.h, which all releases read.
 * Otherwise the columns follow each other, each as one of:
 *
 *     u8 kind, u8 places, le128 digits [, le64 count]      as in aggregate.h
 *     u8 kind, 0xff, as many zeros                         no value so far (SQL's NULL)
 *     u8 kind, 0xfe, le64 count, le32 length, text         a number of big_decimal.h
 *
 * Adding is exact, so the result does not depend on the order. Functions with `ret` replace its
 * contents. -ERR_CORRUPT: an argument is not a partial result.
 */
#pragma once

#include "cluster/base/codec.h"
#include "mr/task/builtin/aggregate.h"

/* Parses the values of records. */
struct value_reader {
    enum aggregate_kind kind;
    char sep;   /* between the columns of a value */
    bool comma; /* is the decimal point */
    bool of_command, may_be_name; /* for the remedy in an error */
    /* A value is one finite number and nothing else. Otherwise it has columns, blanks around them
     * are ignored, and empty ones are left out. */
    bool strict;
    uint64_t empty; /* counts those */
};

/* -ERR_CONFIG: a column is not a number; msg names the key and the value. */
NODISCARD int partial_read(struct value_reader *v, const struct record *r, struct enc *ret,
                           struct errmsg *msg);
/* -ERR_FORMAT: the numbers of columns differ. */
NODISCARD int partial_add(struct bytes a, struct bytes b, struct enc *ret);
int partial_columns_differ(struct errmsg *msg); /* sets msg for that error */
/* The same in place. False, and `to` is unchanged: the sum has another size, or there is an error. */
bool partial_add_to(uint8_t *to, size_t n, struct bytes b, struct enc *scratch);

/* A quick test before aggregate_decode, for those who want only a whole number. */
static inline bool partial_may_be_whole(struct bytes p)
{
    return p.n == AGGREGATE_INTEGER_BYTES || (p.n > 1 && p.p[1] == 0);
}

/* Makes the final result, by dividing the averages. Returns the number of columns. */
NODISCARD int partial_complete(struct bytes p, struct enc *ret);
/* These two take final results. The first column decides, and one without a value is the least. */
int partial_compare(struct bytes a, struct bytes b);
/* comma: the decimal point; if that is `sep`, too, numbers are quoted as in CSV. */
void partial_write(struct bytes p, char sep, bool comma, struct enc *ret);
