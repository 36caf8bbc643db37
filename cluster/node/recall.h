/* SPDX-License-Identifier: Apache-2.0 */
/*
 * recall.h - how a leader gets write delegations back (cluster/base/proto/delegation.h has the rules).
 *
 * The delegations are replicated (kv/delegations.h). The recalls are only in the leader's memory:
 * requests that wait are sent again, and so start them again at the next leader.
 *
 *   a request meets it, or its shard moves   recall; revoke it if it is clean and the lease of that
 *                                            moment has ended; end the session after 30 s
 *   the holder is held up (HELD_UP)          count those 30 s from now
 *   the node is short of space               recall, and nothing more
 *   the holder's session has ended           revoke it when the lease has ended
 *
 * A recall goes with every later lease until the holder has acknowledged it (callback/callbacks.h).
 * So once the lease of that moment is over, the holder has either heard it, or has no lease.
 *
 * Requests wait in txn/lock_queue.h. Without delegations this costs a request one comparison.
 */
#pragma once

#include "cluster/node/link/conn.h"
#include "cluster/node/replica/group.h"

extern const struct replica_part recall_part;

/* Must t wait for another client's delegation? If g leads, all that it meets are recalled. A TAKE
 * never waits: it fails. */
bool recall_for(struct group *g, const struct msg_txn *t);
/* True: the read meets a delegation, but is speculative or at a follower. It was answered. */
bool recall_refuses_read(struct group *g, struct request *r, const struct msg_txn *t);

/* Sums over the groups that this node leads. */
struct recall_stats {
    uint64_t delegations, dirty, recalled;
    uint64_t waited_ms; /* the age of the oldest recall that somebody waits for */
    uint64_t losses;    /* that are on record */
};
void recall_stats(const struct node *n, struct recall_stats *ret);

/* For the table of serve.c. */
int serve_delegation_list(struct conn *c, uint64_t id, struct bytes body);
int serve_held_up(struct conn *c, uint64_t id, struct bytes body);
int serve_held_up_list(struct conn *c, uint64_t id, struct bytes body);
