/* SPDX-License-Identifier: Apache-2.0 */
/*
 * distinct.h - @distinct: the exact number of different values of each key, in each value column.
 *
 * Each value becomes a key of the map output, so the combiner and the merge remove duplicates, and
 * no task holds the values of a key in memory:
 *
 *     group, NUL, be16 column of the result, value
 *     group, NUL                                    -> the other aggregates, if there are any
 *
 * The group is the shuffle key of the record (sort_key.h), escaped so that it has no NUL and keeps
 * its order. It alone decides the partition. An empty value is not counted, but its key is written.
 */
#pragma once

#include "mr/task/sort/collect.h"
#include "mr/task/sort/merge.h"

/* The map's side. {0} but for the first two members is its start. */
struct distinct_writer {
    bool combine;   /* the collector has COMBINE_KEYS */
    bool only_keys; /* for a sample: the bound of a range must not divide a group */
    struct enc key;
};
void distinct_writer_finish(struct distinct_writer *w);
/* others: what values_read has made of these values. */
NODISCARD int distinct_collect(struct distinct_writer *w, struct collector *c, struct bytes group,
                               struct values values, struct bytes others, struct errmsg *msg);

/* The reduce's side. {0} is its start. */
struct distinct_reader {
    bool pending; /* `next` is the first record of the next group */
    struct record next;
    struct enc escaped, group, others, result;
    uint64_t records;
};
void distinct_reader_finish(struct distinct_reader *d);
/* As merge_next_sum: a group, and all its aggregates as a partial result. */
NODISCARD int distinct_next(struct distinct_reader *d, struct merge *m, struct record *ret);
