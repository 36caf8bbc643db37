/* SPDX-License-Identifier: Apache-2.0 */
/*
 * values.h - makes a partial result (partial.h) of the values of one record. One thread.
 *
 * It has a cell for each of the spec's aggregates and each column that this reads, except for
 * @distinct (distinct.h). Blanks around a number are ignored, and empty fields are left out.
 */
#pragma once

#include "mr/spec/spec.h"
#include "mr/task/builtin/partial.h"

/* The value columns of a record. */
struct values {
    const struct bytes *fields;
    unsigned n;
};

struct value_reader {
    const struct spec_aggregate *aggregates; /* borrowed */
    unsigned n_aggregates;
    char sep;                     /* between the columns of a value */
    bool comma;                   /* is the decimal point */
    bool times;                   /* @min and @max take dates and times */
    bool strict;                  /* a value is one finite number and nothing else */
    bool of_command, may_be_name; /* for the remedy in an error */
    uint64_t empty;               /* counts the fields that were left out */
    struct enc numbers;           /* scratch */
    struct enc fields, partial;   /* what the functions return, until their next call */
};

/* The spec is borrowed. */
struct value_reader value_reader_of(const struct spec *s);
void value_reader_finish(struct value_reader *v);
static inline void value_reader_finish_p(struct value_reader *v)
{
    value_reader_finish(v);
}

struct values values_split(struct value_reader *v, const struct record *r);
/* -ERR_CONFIG: a column is missing or has a bad value; msg names that and the key. */
NODISCARD int values_read(struct value_reader *v, struct bytes key, struct values values,
                          struct bytes *ret, struct errmsg *msg);

/* The fast path for small numbers with a decimal point, without @distinct: adds the values of row i to the partial result
 * partials[i] in place. Sets partials[i] to NULL where it has not done so; such entries are passed over.
 * The partial results must have values_size bytes. */
void values_add_rows(struct value_reader *v, const struct rows *rows, uint8_t **partials);
/* Of a partial result with only ordinary numbers, for so many value columns. */
size_t values_size(const struct value_reader *v, unsigned values);
