/* SPDX-License-Identifier: Apache-2.0 */
/* marking.h - short words for marks, sweeps and clones, on the fixture's state machine. */
#pragma once

#include "cluster/kv/snapshot/marks.h"
#include "tests/unit/kv/fixture.h"

void kvt_bodies(struct kvt *f);
void kvt_pages(struct kvt *f);
/* Of all shards that can be marked; the answer. */
struct msg_marked kvt_mark(struct kvt *f, uint64_t snapshot);
void kvt_drop(struct kvt *f, uint64_t snapshot);
unsigned kvt_sweep_step(struct kvt *f, unsigned shard); /* the status */
void kvt_sweep(struct kvt *f, unsigned shard);          /* to its end */
void kvt_audit(struct kv *kv, unsigned shard);
/* Of a page store: its counts are right, and it has never met damage. */
void pages_check_sound(struct store *s);

/* kv_read_at, which must work. */
struct msg_txn_reply *kvt_read_at(struct kvt *f, uint64_t snapshot, struct msg_txn t);
#define ASK_AT(f, snapshot, ...) kvt_read_at((f), (snapshot), (struct msg_txn){__VA_ARGS__})

/* Of one table of a shard, in the store. */
unsigned rows_in(struct store *s, unsigned shard, unsigned table);

static inline struct kv_write clone_of(struct bytes lo, struct bytes hi, struct bytes source,
                                       uint64_t snapshot)
{
    return (struct kv_write){.op = KV_CLONE, .key = lo, .hi = hi, .arg = snapshot, .value = source};
}
