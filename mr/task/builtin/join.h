/* SPDX-License-Identifier: Apache-2.0 */
/*
 * join.h - @join: the records of two inputs that have the same key, side by side.
 *
 * The left side is what the first pattern of `input` names, the right side the rest. Map output has
 * for each record what its key is sorted by (mr/base/order.h), a byte for its side, and the record as
 * value. So the left records of a key come first. They are kept in memory, and right ones pass by.
 *
 * A join of columns (join_rows.h) has another sort key: the key columns, each followed by CSV_FLAT. Its
 * right records have only their value columns. An empty key column never matches, and the columns of a
 * missing partner are written as empty ones, both as in SQL.
 */
#pragma once

#include "mr/task/builtin/headings.h"
#include "mr/task/io/outbuf.h"
#include "mr/task/sort/merge.h"

/* Writes the records of a join of columns. Their texts are in the format of the result. */
struct join_output {
    const struct spec *spec;
    struct outbuf *out;
    unsigned values[JOIN_SIDES]; /* columns */
    struct enc padded;
};
void join_output_init(struct join_output *o, const struct spec *s, const struct headings *h,
                      struct outbuf *out);
void join_output_finish(struct join_output *o);
/* left: keys and values. right: values. */
static inline void join_output_pair(struct join_output *o, struct bytes left, struct bytes right)
{
    outbuf_record(o->out, &(struct record){left, right, o->values[JOIN_RIGHT] > 0}, o->spec->sep);
}
/* A record without a partner. flat_key: its key columns, joined by CSV_FLAT. */
void join_output_alone(struct join_output *o, enum join_side side, struct bytes flat_key,
                       struct bytes text);
bool join_key_is_null(struct bytes flat_key);

/* Reduces a merged partition. *ret_records: how many there were. */
NODISCARD int join_reduce(const struct spec *s, const struct headings *h, struct merge *m,
                          struct outbuf *out, uint64_t *ret_records, struct errmsg *msg);
