/* SPDX-License-Identifier: Apache-2.0 */
/*
 * drain.h - a drained node leads nothing and begins no tasks of jobs, for its machine is about to be
 * stopped, or was.
 *
 * An administrator drains it for an hour of maintenance and resumes it later (MEMBER_DRAIN,
 * MEMBER_RESUME). Its record says so (kv/meta/nodes.h); so all nodes know it, and it outlasts restarts
 * and leaders. Its replicas stay where they are, vote, and count.
 *
 * The node hands over what it leads (fitness.h), and serves no reads as a follower.
 */
#pragma once

#include "cluster/base/member.h"
#include "cluster/node/replica/group.h"

/* As applied here. */
bool drain_has(const struct node *n, uint32_t id);
void drain_tick(struct node *n);

/* May the node go for a while, as the leader of group 0 sees it? -ERR_UNREACHABLE, with text: a
 * group would be left without a majority that answers and is not drained. */
NODISCARD int drain_check(const struct group *g0, uint32_t id, struct errmsg *msg);
