/* SPDX-License-Identifier: Apache-2.0 */
/*
 * replica_drop.h - a replica that its group has left behind (replica_move.h) is removed.
 *
 * It is left behind when neither home nor held of the group's row (kv/meta/groups.h) names this node, as
 * of a read point of group 0, and no leader of the group was heard for DROP_QUIET. The read point
 * matters: after a restart group 0's state here may be an old one, from before the row named this
 * node. A replica whose state store met a full disk goes like any other: it may be what fills it.
 *
 *   1. The log keeps term and vote, forgets the entries, and says that the replica is suspect.
 *   2. When that is durable the replica ends, and its files are removed.
 *
 * A crash in between leaves files; the next start opens them and drops the replica again.
 *
 * Why no promise is forgotten wrongly: Raft knows a replica by the id of its node. So when the
 * group comes back to this node, the others take the new replica for the old one. And a node that
 * was cut off since before the group moved still counts this one as a voter: it could be elected
 * with its old log, by the vote of an empty one. So the replica that comes back counts as the old
 * one that has lost its files, a *suspect* (damage.h): it gives no vote and counts for no majority
 * until it holds what it may have forgotten. cluster/raft/repair.c shows that this is safe however
 * much was lost. The group does not miss the replica either: the row's `held` leaves it out only
 * once the configuration without it is applied, and a majority of the others holds that.
 *
 * One at a time. Group 0 lives at every node.
 */
#pragma once

#include "cluster/node/replica/group.h"

#define DROP_QUIET 16 /* election time-outs, the shortest: 10 s */

/* No job, transfer or log write refers to the replica, so it may be destroyed. */
bool replica_is_unused(const struct group *g);
void replica_drop_house(struct node *n);
void replica_drop_tick(struct node *n);
void replica_drop_finish(struct node *n); /* when the node ends, after its jobs */
