/* SPDX-License-Identifier: Apache-2.0 */
/*
 * join_rows.h - the map of a join of columns (join.h). One thread.
 *
 * With a collector, the rows go to the reduces. Without one, the task joins them itself: its first
 * files are all of the small side (mr/service/coord/plan.h), and rows of the other side are looked up
 * in them. Both ways give the same records.
 */
#pragma once

#include "mr/task/builtin/join.h"
#include "mr/task/builtin/join_table.h"
#include "mr/task/sort/collect.h"

struct join_rows {
    struct collector *collector;
    struct join_output out;
    bool has_small; /* a file has begun, so `small` is known */
    enum join_side side, small;
    struct join_table table;
    struct enc keys, text;
    uint64_t null_keys[JOIN_SIDES];
};

/* All is borrowed. */
void join_rows_init(struct join_rows *j, const struct spec *s, const struct headings *h,
                    struct collector *collector, struct outbuf *out);
void join_rows_finish(struct join_rows *j);
void join_rows_begin_file(struct join_rows *j, enum join_side side);
/* Rows with an empty key column. Those that every task reads count only in the first. */
uint64_t join_rows_null_keys(const struct join_rows *j, bool first_task);
NODISCARD int join_rows_put(struct join_rows *j, const struct rows *rows, struct errmsg *msg);
