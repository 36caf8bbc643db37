/* SPDX-License-Identifier: Apache-2.0 */
/*
 * join_table.h - the small side of a join, as a hash table in the memory of a map task. One thread.
 *
 * All rows are added before the first lookup. Rows with the same key are found in the order in which
 * they were added.
 */
#pragma once

#include <glib.h>
#include "cluster/base/codec.h"

/* {0} is empty. */
struct join_table {
    struct enc rows; /* each: u32 next with this key, u32 key length, u32 text length, key, text */
    size_t n_rows;
    struct join_slot *slots; /* NULL until the first lookup */
    size_t mask;
};

/* Names a row; 0: none. */
typedef uint32_t join_row;

void join_table_finish(struct join_table *t);
/* False: the table would take more than `limit` bytes. */
NODISCARD bool join_table_add(struct join_table *t, struct bytes key, struct bytes text,
                              size_t limit);
/* Sets ret[i] to the first row with keys[i]. A batch hides the latency of memory; n <= ROWS_MAX. */
void join_table_find(struct join_table *t, const struct bytes *keys, size_t n, join_row *ret);
/* Returns the text of *row, and advances to the next row with its key. */
struct bytes join_table_next(const struct join_table *t, join_row *row);
