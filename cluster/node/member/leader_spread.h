/* SPDX-License-Identifier: Apache-2.0 */
/*
 * leader_spread.h - leaders that go back to where they are spread over the nodes.
 *
 * After a failure other nodes lead what the failed one led, and go on when it is back: leaders pile
 * up. So each group has one node that should lead it, and this node asks for the leadership
 * (LEADER_MOVE, as an operator does). The rows of group 0 say which node that is, so all nodes
 * agree: group by group, the node of its home that should lead the fewest groups so far (with
 * automatic placement: shards); of several the first by replicas_turn; never one that is drained.
 *
 * That node asks, not the leader, for it knows best whether it is well: fit to lead (fitness.h),
 * with a log that is written in time. It asks when things are calm: the same
 * leader for SPREAD_CALM, no shard and no replica on the way. The leader refuses while the node
 * lags. One group at a time, and each node in its turn of the clock, so there is rarely more than
 * one hand-over in the cluster. A group that is lost again soon is not asked for again at once.
 *
 * Group 0 stays where it is.
 */
#pragma once

#include "cluster/node/replica/group.h"

#define SPREAD_CALM 50 /* election time-outs, the shortest: 30 s */

/* Each HOUSE_TICKS. */
void leader_spread_house(struct node *n);
/* Member `to` asks this leader to hand the group over to it. True: not now. */
bool leader_spread_refuses(const struct group *g, uint32_t to);
