/* SPDX-License-Identifier: Apache-2.0 */
/*
 * partial.h - the partial result of a reduce's aggregates for one key, as it is stored in the
 * combiner and in map output: a cell (cell.h) for each column of the result. Pure.
 *
 * A single aggregate of at most 38 digits is encoded as in aggregate.h.
 *
 * Adding is exact, so the result does not depend on the order. Functions with `ret` replace its
 * contents. -ERR_CORRUPT: an argument is not a partial result.
 */
#pragma once

#include "cluster/base/codec.h"
#include "mr/task/builtin/aggregate.h"

/* -ERR_FORMAT: the numbers of columns differ. */
NODISCARD int partial_add(struct bytes a, struct bytes b, struct enc *ret);
int partial_columns_differ(struct errmsg *msg); /* sets msg for that error */
/* The same in place. False, and `to` is unchanged: the sum has another size, or there is an error. */
bool partial_add_to(uint8_t *to, size_t n, struct bytes b, struct enc *scratch);

/* A quick test before aggregate_decode, for those who want only a whole number. */
static inline bool partial_may_be_whole(struct bytes p)
{
    return p.n == AGGREGATE_INTEGER_BYTES || (p.n > 1 && p.n <= AGGREGATE_BYTES && p.p[1] == 0);
}

/* Makes the final result, by dividing the averages. Returns the number of columns.
 * -ERR_CONFIG: a column has values that cannot be compared; `ret` is a text that shows two. */
NODISCARD int partial_complete(struct bytes p, struct enc *ret);
/* These two take final results. The first column decides, and one without a value is the least. */
int partial_compare(struct bytes a, struct bytes b);
/* comma: the decimal point; if that is `sep`, too, numbers are quoted as in CSV. True: there
 * are dates or times, which are not quoted. */
bool partial_write(struct bytes p, char sep, bool comma, struct enc *ret);
