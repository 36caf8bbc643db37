/* SPDX-License-Identifier: Apache-2.0 */
/*
 * turn.h - queues clients that update the same row, so that the nearest does not always win.
 *
 * Such a client reads the row, and then writes it under a compare.
 * A read (TURN_READ) may ask for the *turn* of its first
 * key. The leader answers such reads in order, each after the changes of the row that are under way.
 * From the answer until that client's write is applied or has failed, other clients' writes of the row
 * wait. They go before the next turn. A turn also ends by TURN_END, or when it expires.
 *
 * Turns only delay requests, so no guarantee depends on them, and a client is not told whether it has
 * one. A read has its read point before it queues, and any later state is as linearizable.
 *
 * - A write that others may be waiting for passes at once: a PREPARE that holds locks elsewhere or may
 *   not wait, an outcome, and whatever uses a delegation. So does one that finds the queue full. That of a client
 *   with a late recall waits only until the holder's write has come, which may need that recall.
 * - A read is answered at once, without a turn, if the queue is full, the row is delegated, or the
 *   client is read-only, has no session, or is banned. A client for which even the longest turns are too
 *   short is banned in this group for TURN_BAN_MS.
 * - A slow client gets longer turns, but fewer (turn_pace.h).
 *
 * All this is in the leader's memory. It ends with the leadership, or when the shard leaves.
 */
#pragma once

#include "cluster/node/write/stage.h"
#include "cluster/node/write/turn_pace.h"

#define TURN_BAN_MS    10000
#define TURN_QUEUE_MAX 256 /* requests that wait for one row */
#define TURN_ROWS_MAX  256 /* in one group; each round looks at all of them */

extern const struct replica_part turn_part;

stage_fn turn_admit;

/* Whether a promise of this row to the client would only delay others: it is slow, or they wait to change the row after
 * a turn that was asked for as `paced`. Turns of lock rows are not, because a lock delegation needs its promise. */
bool turn_is_awaited(const struct group *g, struct bytes key, uint64_t client);

/* For the table of serve.c. */
int serve_turn_read(struct conn *c, uint64_t id, struct bytes body);
void read_turn_read(struct group *g, struct request *r, const struct raft_read *read);
int serve_turn_end(struct conn *c, uint64_t id, struct bytes body);
void read_turn_end(struct group *g, struct request *r, const struct raft_read *read);
