/* SPDX-License-Identifier: Apache-2.0 */
/*
 * collect.h - where a map task's output goes: partitioned, combined or buffered, sorted, spilled.
 *
 * Bounded memory: a full table or buffer is written as a sorted run to an unnamed file in the
 * current directory; at the end the runs are merged into the one spill file of the attempt. With a
 * single run, the usual case, records are written once. One thread.
 */
#pragma once

#include "mr/task/sort/combine.h"
#include "mr/base/spill.h"
#include "mr/task/builtin/values.h"

/* What is kept of equal keys: all their records, their number, the aggregate of their values, or
 * only the key (distinct.h). */
enum combine_op { COMBINE_NONE, COMBINE_COUNT, COMBINE_SUM, COMBINE_KEYS };

struct collector;

/* out_fd: an empty regular file, stays the caller's. budget: bytes of memory. */
struct collector *collector_create(uint32_t partitions, enum combine_op op, size_t budget,
                                   int out_fd);
void collector_destroy(struct collector *c);
/* Before anything is collected: partitions are not by hash but ranges of keys. From each bound on
 * records go to the next partition; bounds ascend. */
void collector_use_ranges(struct collector *c);
void collector_add_bound(struct collector *c, struct bytes key);
/* Before anything is collected: how COMBINE_SUM reads values. The default is @sum and TAB. */
void collector_read_values(struct collector *c, struct value_reader values);
struct value_reader *collector_values(struct collector *c);
/* The output stays on this machine: it is not compressed (spill.h). */
void collector_keep_plain(struct collector *c);
/* tick is called now and then while runs are merged, which may take long. */
void collector_on_merge(struct collector *c, void (*tick)(void *ctx), void *ctx);
void collector_tick(struct collector *c);
/* Has all that was collected combined before it completes: `combine` gets it as a spill file, and
 * collects what it makes of it. */
typedef int collector_combiner(void *ctx, int spill, struct errmsg *msg);
void collector_combine_by(struct collector *c, collector_combiner *combine, void *ctx);

/* Errors: of the files; of values_read, for values are summed where aggregates are kept. */
NODISCARD int collect_record(struct collector *c, const struct record *r, struct errmsg *msg);
/* The same for a partial result. */
NODISCARD int collect_partial(struct collector *c, struct bytes key, struct bytes partial,
                              struct errmsg *msg);
/* The fast path for rows of @select under these keys, which need ROW_PADDING. Sets ret_done[i] if it
 * has collected row i. */
void collect_rows(struct collector *c, const struct rows *rows, const struct bytes *keys,
                  bool *ret_done);
/* As collect_record where nothing is combined; `hash` decides the partition, not the key's. */
NODISCARD int collect_hashed(struct collector *c, const struct record *r, uint64_t hash,
                             struct errmsg *msg);
/* The same as n records {key, "1"}; n is at most COMBINE_BATCH. The keys lie in memory that can be read
 * up to `end`. */
NODISCARD int collect_ones(struct collector *c, const struct bytes *keys, size_t n,
                           const uint8_t *end, struct errmsg *msg);
/* Writes the spill file. Nothing may be collected after it. */
NODISCARD int collector_complete(struct collector *c, struct errmsg *msg);

struct collect_stats {
    uint64_t records; /* collected */
    uint64_t spilled; /* in the spill file: after combining */
    uint64_t runs;
    uint64_t empty; /* values that were left out */
};
void collector_get_stats(const struct collector *c, struct collect_stats *ret);
