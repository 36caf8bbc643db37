/* SPDX-License-Identifier: Apache-2.0 */
/*
 * copied_rows.h - finds out whether the rows that a command prints are copied from its input. Pure.
 *
 * A row is copied if one input record has all of its fields, in any order. But a column may be named like
 * some value, so the next row must come from the same columns, too.
 */
#pragma once

#include "mr/base/format.h"

/* In both, `format.sep` separates the fields, also those of lines. */
struct first_rows {
    struct format format;
    struct bytes first, second; /* without line ends; there may be no second */
};

struct input_texts {
    struct format format;
    const struct bytes *texts; /* of records, without headers */
    unsigned n;
};

bool rows_are_copied(const struct first_rows *rows, const struct input_texts *input);
