/* SPDX-License-Identifier: Apache-2.0 */
/*
 * rows.h - turns the rows of @select into the output of a map. One thread.
 *
 * For a reduce that calculates, the fields go to the combiner as they are. A join has its own way
 * (join_rows.h). Anything else gets a record in the format of the result.
 */
#pragma once

#include "mr/task/builtin/builtin.h"
#include "mr/task/builtin/join_rows.h"

struct row_output {
    const struct spec *spec;
    const struct headings *headings;
    struct map_out *out;
    struct join_rows join;
    struct enc key, value; /* scratch */
    /* Of the present file: */
    const char *path;
    enum join_side side;
    struct where where; /* the conditions for its side; it owns only the array */
    bool check_order;   /* its columns have not been compared with the headings yet */
    unsigned *order;    /* NULL: they are in the same order */
    struct bytes *reordered;
};

/* All is borrowed. */
void row_output_init(struct row_output *o, const struct spec *s, const struct headings *h,
                     struct map_out *out);
void row_output_finish(struct row_output *o);
void row_output_begin_file(struct row_output *o, const char *path);
/* names: of the fields of a row in this file. -ERR_CONFIG: a value is bad, and its row may be skipped. */
NODISCARD int row_output_put(struct row_output *o, const struct rows *rows, char *const *names,
                             struct errmsg *msg);
