/* SPDX-License-Identifier: Apache-2.0 */
/*
 * combine.h - the combiner: folds the values of equal keys while a map task runs.
 *
 * For the associative built-in reduces. Sums of short keys have a table of their own (short_sums.h).
 * For all others there is an open-addressing table over a sort_buffer: each key is a record there whose
 * value is its partial result. Where hardly any key comes twice, looking for it costs more than a record for each
 * value. Bounded: what is in a full one is written out as a run, sorted like any. One thread.
 */
#pragma once

#include "mr/task/sort/short_sums.h"
#include "mr/task/sort/sort.h"
#include "mr/task/builtin/partial.h"

struct combine_slot {
    uint32_t tag; /* upper half of the hash; it also gives the place in the table */
    uint32_t ref; /* sort_buffer's ref + 1; 0: free */
};

/* Values for a large table wait for each other, so that their cache misses overlap. */
#define COMBINE_WAITING 64
struct combine_waiting {
    uint64_t hash;
    uint32_t at, key, partial; /* where its bytes are, and how many each has */
};

struct combiner {
    struct short_sums shorts;
    enum aggregate_kind kind; /* of what is in it: only jobs with a single aggregate use it */
    struct sort_buffer buffer;
    struct combine_slot *slots;
    size_t n_slots, n_used; /* n_slots is a power of two */
    size_t n_long;          /* values of keys that are not short */
    bool in_vain; /* nearly all of these differ: the table is left alone until the next run */
    struct combine_waiting waiting[COMBINE_WAITING];
    unsigned n_waiting;
    struct enc waiting_bytes;
    size_t budget;
    uint32_t partitions;
    bool by_group;  /* the bytes of a key up to its first NUL decide the partition (distinct.h) */
    struct enc sum; /* scratch */
};

void combine_init(struct combiner *c, uint32_t partitions, size_t budget);
void combine_finish(struct combiner *c);
void combine_clear(struct combiner *c);

/* Adds to the key's partial result. -ERR_BUSY: full, write a run and clear. */
NODISCARD int combine_add_partial(struct combiner *c, struct bytes key, struct bytes partial);
/* The same with a single aggregate. */
NODISCARD int combine_add(struct combiner *c, struct bytes key, const struct aggregate *t);
/* Adds one to each key's sum; returns for how many keys: with fewer than n it is full. The keys lie in
 * memory that can be read up to `end`. */
#define COMBINE_BATCH 160
NODISCARD size_t combine_ones(struct combiner *c, const struct bytes *keys, size_t n,
                              const uint8_t *end);
/* Is combine_find likely to find most keys? */
static inline bool combine_knows_keys(const struct combiner *c)
{
    return !c->in_vain && c->n_used > c->shorts.used;
}
/* Sets ret[i] to the partial result of keys[i] if that has `size` bytes, or else to NULL. It may be
 * changed in place until something is added. n is at most COMBINE_BATCH. Keys need ROW_PADDING. */
void combine_find(struct combiner *c, const struct bytes *keys, size_t n, size_t size,
                  uint8_t **ret);
/* All aggregates as records, to be sorted; borrowed. Few keys have several, all of which count. */
struct sort_buffer *combine_records(struct combiner *c);
