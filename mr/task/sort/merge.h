/* SPDX-License-Identifier: Apache-2.0 */
/*
 * merge.h - many sorted sections become one sorted stream: a loser tree.
 *
 * Records of equal key come out in the order of their sections, then of their position, so the
 * stream is the same whenever the sections are. One thread.
 */
#pragma once

#include "mr/base/spill.h"
#include "mr/task/builtin/partial.h"

/* Sections open at once, each with a block or two in memory. More are merged in passes. */
#define MERGE_WAYS 128

struct merge_source {
    int fd;
    uint64_t off, bytes;
};

struct merge;
/* Up to MERGE_WAYS sources; the fds stay the caller's. */
NODISCARD int merge_create(const struct merge_source *s, size_t n, struct merge **ret);
void merge_destroy(struct merge *m);
DEFINE_CLEANUP(struct merge *, merge_destroy)
/* 1 and the next record, borrowed until the next call; 0 at the end; or an error. */
NODISCARD int merge_next(struct merge *m, struct record *ret);

/* As merge_next, but gives each key once, and as its value the sum of its partial results. `read`
 * makes one of a record's value and returns 1, or returns 0 to leave the record out; NULL: the values
 * are partial results. has_value is false if all were left out. Errors are those of `read` and of
 * partial_add. */
typedef int partial_reader(void *ctx, const struct record *r, struct bytes *ret);
NODISCARD int merge_next_sum(struct merge *m, partial_reader *read, void *ctx, struct record *ret);
/* As merge_next, but gives only the first record of each key. */
NODISCARD int merge_next_unique(struct merge *m, struct record *ret);
