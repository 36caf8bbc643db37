/* SPDX-License-Identifier: Apache-2.0 */
/*
 * replica_move.h - replicas that move: the leader of a group makes the group's configuration what
 * group 0 says that it shall be (its home, kv/meta/groups.h), while it serves.
 *
 *   add      a node of home that is no member yet, as a learner; it makes its replica by itself
 *            (replicas.h), and gets the log or a snapshot
 *   remove   a learner that home does not name any more
 *   change   once all of home have caught up, they become the voters, by a joint configuration
 *   tell     group 0 which members the group has now (HELD)
 *
 * A leader outside of home stays a voter until it has handed over to one in home, which goes on.
 * A damaged one is refilled first (../replica/refill.h).
 * Every step is decided from what is applied, so any leader goes on where another one stopped, and
 * home may change at any time. The voters change only when a majority of the new ones could commit
 * at once: a joint configuration cannot be taken back. And they change only when no page would leave
 * with its last sound copy (../replica/move_verify.h).
 *
 * A replica that was left behind is silent: its node is no member, and nobody listens to it. It is
 * removed by its node (replica_drop.h).
 */
#pragma once

#include "cluster/base/placement/placement.h"
#include "cluster/node/link/conn.h"
#include "cluster/node/replica/group.h"

extern const struct replica_part replica_move_part;

/* Group 0's leader gives the group a new home. Errors of group_propose; -ERR_REMOVED: one of the nodes was. */
NODISCARD int replica_move_propose(struct group *g0, uint32_t gid, const struct node_set *home);
/* GROUP_HOME, asked by an administrator of group 0's leader. */
NODISCARD int serve_group_home(struct conn *c, uint64_t id, struct bytes body);
void read_group_home(struct group *g0, struct request *r, const struct raft_read *read);
