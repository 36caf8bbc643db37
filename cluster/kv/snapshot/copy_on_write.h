/* SPDX-License-Identifier: Apache-2.0 */
/*
 * copy_on_write.h - what an entry's writes do to bodies, reference counts and history.
 *
 * A `struct cow` only reads the state. It collects the rows that must change, and sees them in its later
 * steps; apply_put_cow (apply.h) stores them. So an entry that misses the caches has changed nothing.
 *
 * The first error is kept in `err`, and a row that cannot be read counts as absent. The steps go on, so
 * one attempt collects all its fetches. After an error it must be discarded.
 */
#pragma once

#include "cluster/kv/snapshot/shard_marks.h"
#include "cluster/kv/txn.h"

/* The totals of a shard, as they are after the changes. */
struct cow_shard {
    unsigned shard;
    uint64_t history_bytes, n_shared;
    struct tag_set tags;
};

struct cow {
    struct round *round;
    const struct shard_marks *marks; /* by shard */
    struct arena *arena;
    struct overlay rows;                   /* to be put, or deleted unless they exist */
    struct cow_shard shards[VERSIONS_MAX]; /* these store bodies afterwards */
    unsigned n_shards;
    uint32_t n_bodies; /* named so far */
    uint64_t copied;   /* bytes of old values that it stores again */
    int err;
};

void cow_init(struct cow *e, struct round *round, const struct shard_marks *marks, struct arena *a);
void cow_finish(struct cow *e);
static inline UNUSED void cow_finish_p(struct cow *e)
{
    cow_finish(e);
}
void cow_reset(struct cow *e);
void cow_fail(struct cow *e, int err); /* 0 is ignored */

/* From this entry on the shard stores bodies. */
struct cow_shard *cow_shard(struct cow *e, unsigned shard);

/* A dirty slot of a transaction is written with this version: keeps or releases the key's old value,
 * and replaces a large new one by a reference to its body. */
void cow_write(struct cow *e, struct overlay_slot *slot, uint64_t version);

/* One more row will refer to the body of v. */
void cow_share(struct cow *e, unsigned shard, const struct value *v);
/* The live row `key` has the inline value v: moves its bytes, which must stay valid, to a body. Neither
 * version nor contents change. `version`: the transaction's. */
struct value cow_move_apart(struct cow *e, struct bytes key, const struct value *v,
                            uint64_t version);

/* The live row `key` has an inline value of this size, which all marks see (../lost_inline.h). */
void cow_abandon(struct cow *e, struct bytes key, uint32_t size, uint64_t version);

/* Releases the old values of this history row that no mark sees. Returns how many it had. */
unsigned cow_sweep_row(struct cow *e, struct bytes key, struct bytes row);
