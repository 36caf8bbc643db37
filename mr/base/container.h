/* SPDX-License-Identifier: Apache-2.0 */
/*
 * container.h - recognizes archives, columnar files and databases by their beginning. Pure.
 *
 * Such a file may contain text, but it is no sequence of records: it must not be split, and its
 * newlines mean nothing.
 */
#pragma once

#include "cluster/base/bytes.h"

#define CONTAINER_HEAD 512 /* bytes that are examined */

struct container {
    const char *name;   /* with its article: "a Parquet file" */
    const char *suffix; /* ".parquet" */
    bool is_table;      /* engines read many of these as one table */
};

/* head: at least the first CONTAINER_HEAD bytes of the file, or all of it. NULL: it is none of them.
 * The result is static. */
const struct container *container_detect(struct bytes path, struct bytes head);
