/* SPDX-License-Identifier: Apache-2.0 */
/*
 * lock_queue.h - requests that meet a lock of a transaction over several groups wait here, not at
 * the client. There is one queue per group.
 *
 * Locks are those of prepared transactions (kv_conflict) and, at the leader, those of each PREPARE
 * that is in the log and not applied yet. A leader proposes nothing that meets one of them, so
 * nothing that it proposed is refused for a lock when it is applied. The exceptions were proposed
 * before its term's first entry was applied, or before an outage; they come here after all.
 *
 * Each entry waits for the one transaction whose lock it met. When these locks are gone
 * (kv_sink.released, or the PREPARE was refused), the entries that waited for them are tried again,
 * the oldest first, before anything that comes later. An entry that meets another lock then goes on
 * waiting at its old place.
 *
 * There is no deadlock (wait-die). A transaction that holds locks elsewhere (`holds`) waits only
 * for a younger one. Its age is the time of its first try, then its txid: the same in all groups
 * and for all of its tries. So every wait of a holder points from older to younger, and there is no
 * circle. Clocks that differ make this unfair, never wrong. A holder that may not wait is BUSY: it
 * gives all locks back and comes again under its first age, so some day it is the oldest and gets
 * through. Holders do not wait for what was prepared under an earlier leader, for its age is not
 * known. A transaction that holds nothing may wait for any other: none waits for it.
 *
 * Bounded: LOCK_WAITS_MAX entries, and in time by LOCK_PATIENCE_MS (less for a PREPARE); then BUSY.
 *
 * Requests that meet another client's write delegation wait here, too, and start its recall
 * (../recall.h). They are tried again when any delegation has gone, and get ERR_DELEGATED after
 * DELEGATION_PATIENCE_MS. A holder of locks gets that at once.
 *
 * With no lock or delegation about, all of this costs a request a few comparisons.
 */
#pragma once

#include "cluster/node/write/stage.h"

#define LOCK_PATIENCE_MS 2000
/* While locks are held elsewhere: others wait for these. */
#define HOLDER_PATIENCE_MS 500

extern const struct replica_part lock_queue_part;

struct lock_queue;
struct lock_wait;

/* A transaction with writes, all of whose shards g serves; g leads. The queue takes the request over
 * and proposes it, now or later. */
void lock_queue_txn(struct group *g, struct request *r, const struct msg_txn *t, struct bytes body);
/* kv_read said BUSY to t: the request, which is taken over, gets another read point (group_read)
 * when that lock is gone. Also at a node that follows. */
void lock_queue_read(struct lock_queue *q, struct request *r, const struct msg_txn *t);
/* The same for a GROUP_COMMAND (the request's body) with a PREPARE. */
void lock_queue_prepare(struct group *g, struct request *r);
/* An outcome is on its way to the log: a PREPARE of that transaction need not wait any more. */
void lock_queue_outcome(struct lock_queue *q, struct bytes outcome);

/* A coordinator waits until t, its own part of an attempt, is free of others' locks. 0: it is free.
 * 1: it waits; go is called once, with 0 or -ERR_BUSY, at a moment when the group may be given
 * proposals, unless lock_queue_leave comes first. -ERR_BUSY: it may not wait. In both places
 * -ERR_DELEGATED, if that is what it met. */
typedef void lock_queue_go(void *ctx, int err);
struct lock_claim {
    struct txid id;
    uint64_t age;
    uint64_t until; /* tick: the attempt's patience; a holder's may be shorter */
    bool holds;
    lock_queue_go *go;
    void *ctx;
};
NODISCARD int lock_queue_await(struct lock_queue *q, const struct msg_txn *t,
                               const struct lock_claim *claim, struct lock_wait **ret);
void lock_queue_leave(struct lock_wait *h); /* NULL: nothing happens */

size_t lock_queue_count(const struct lock_queue *q); /* so many wait */

/* While it is held (moment.h) transactions and attempts that begin wait here as if each met a lock,
 * and a PREPARE is BUSY at once. What is decided and told goes on, and so do reads. */
void lock_queue_hold(struct lock_queue *q, bool held);
/* Nothing is prepared in the group, nor on its way to be. */
bool lock_queue_quiet(const struct lock_queue *q);
