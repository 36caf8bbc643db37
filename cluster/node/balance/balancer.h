/* SPDX-License-Identifier: Apache-2.0 */
/*
 * balancer.h - decides when the planner's moves run (move_batch.h). At group 0's leader, on
 * the node's thread.
 *
 * Either the planner places data or the administrator does; BALANCE_MODE_RECORD says who. A request that
 * arranges groups or shards switches to manual, so that nothing undoes it.
 *
 * The planner starts after BALANCE_CALM in which all nodes were up and not drained, none came or went,
 * and nothing else moved. `raftfsctl rebalance` skips that wait. One batch runs at a time, and the next is
 * planned from sizes that were reported after it.
 */
#pragma once

#include "cluster/base/placement/capacity.h"
#include "cluster/node/link/conn.h"
#include "cluster/node/replica/group.h"

#define BALANCE_CALM 50 /* election time-outs, the shortest: 30 s */

extern const struct replica_part balancer_part;

NODISCARD int serve_capacity(struct conn *c, uint64_t id, struct bytes body);
/* The planner runs at once, and until it is done. It leaves nodes alone that are down or drained. */
void balancer_hurry(struct group *g0);
void balancer_disturb(struct group *g0); /* it waits for BALANCE_CALM again */

/* Call before proposing an administrator's change of groups or shards. Errors of group_propose. */
NODISCARD int balancer_switch_to_manual(struct group *g0);
/* A config of the planner is unfinished, or may be in the log. It has to be cancelled before another. */
bool balancer_owns_config(const struct group *g0);

/* On any node: should it send HEAL_REPORTs? */
bool balancer_wants_reports(const struct group *g0);
/* Adds the weights of groups, if placement is automatic and they are known. */
void balancer_weigh(const struct group *g0, struct capacity *v);
