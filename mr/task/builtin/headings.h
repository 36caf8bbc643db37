/* SPDX-License-Identifier: Apache-2.0 */
/*
 * headings.h - the names of the selected columns, on which all tasks of a job agree.
 *
 * They come from the first file of the input, or of each side of a join. A task with --headings reads
 * them, and the worker stores them and sends them to every other task (spec_needs_headings). They
 * fix the order of the columns of `*` and of commands, and give the header row of the result. The task that
 * reads them gets those that are known so far, and keeps them. Encoding, for each side:
 *
 *     u64 conditions, u32 number of names, each name with its u32 length
 */
#pragma once

#include "cluster/base/codec.h"
#include "mr/spec/spec.h"

/* {0}: none are known. */
struct headings {
    char **names[JOIN_SIDES];     /* NULL: no file of the side has a record */
    uint64_t foreign[JOIN_SIDES]; /* bit i: condition i of `where` is for the other side only */
};

void headings_finish(struct headings *h);
void headings_encode(const struct headings *h, struct enc *e);
/* -ERR_CORRUPT */
NODISCARD int headings_decode(struct bytes in, struct headings *ret);
/* If spec_aggregates_printed: takes the names from that row, and binds the aggregates. -ERR_NOT_FOUND */
NODISCARD int headings_of_printed(struct headings *h, struct spec *s, struct bytes row,
                                  struct errmsg *msg);

/* How many value columns the rows of a side have. */
unsigned headings_values(const struct headings *h, const struct spec *s, enum join_side side);
/* Sets ret[i] to the index in `names` of the side's column i. -ERR_FORMAT: the file at `path` has other
 * columns. */
NODISCARD int headings_order(const struct headings *h, enum join_side side, char *const *names,
                             const char *path, unsigned *ret, struct errmsg *msg);
/* Appends the header row of the result, without a line end. -ERR_CONFIG: `out-columns` does not fit. */
NODISCARD int headings_row(const struct headings *h, const struct spec *s, struct enc *to,
                           struct errmsg *msg);
