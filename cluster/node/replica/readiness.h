/* SPDX-License-Identifier: Apache-2.0 */
/*
 * readiness.h - whether a replica could acknowledge a new entry now; if not, why, how much it lacks
 * and how fast it gains. A voter that is ready counts for a majority.
 *
 * A member is ready if the leader hears it and it durably holds all that was committed an election
 * time-out ago. The measure is time, not a number of entries, so it holds for any load and entry
 * size. It is the commit index, not the end of the log, so a busy group whose replicas are all
 * equally slow has no member that is behind. A member that was away, or whose leader is new, must
 * also hold what was committed when they met: only then is it known that the log can serve it.
 *
 * The leader cannot see a member's disk, nor how much it has applied. So each replica also judges
 * itself, and cluster/survey/health/redundancy.h combines the two views.
 *
 * This only observes: nothing in the protocol depends on it. On the node's thread.
 */
#pragma once

#include "cluster/node/replica/group.h"

extern const struct replica_part readiness_part;

/* This node's own replica, leader or not. */
enum replica_state readiness_own(const struct group *g);
/* At the leader: all members, the leader first. Returns their number; 0 at any other replica. */
unsigned readiness_members(const struct group *g, struct member_readiness ret[NODES_MAX]);
/* The state of one of them. REPLICA_DOWN if it is no member, or this replica does not lead. */
enum replica_state readiness_of(const struct group *g, raft_id id);
