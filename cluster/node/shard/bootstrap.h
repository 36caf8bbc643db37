/* SPDX-License-Identifier: Apache-2.0 */
/*
 * bootstrap.h - makes the first groups of a new cluster, as many as raftfsctl init wrote down, and
 * joins them without an operator.
 *
 * Where the configuration file says `groups N`, the leader of group 0
 *   1. waits for all voters and all zones, but not for ever: nobody knows whether they will come;
 *   2. makes those of the groups 1 to N that are not there, each with up to three replicas, spread
 *      as base/placement/placement.h and replicas_turn say; a group waits until a majority of its members is
 *      up;
 *   3. waits until a leader of each has answered;
 *   4. joins them all in one change, and the shards move (import.h).
 * With `balance auto`, the planner (base/placement/planner.h) first fits that arrangement to the disks, on paper.
 * A leader that takes over half way does without, and the planner catches up later.
 * Until then, and while they move, the cluster serves from group 0 as one without other groups.
 *
 * What is done is read from the applied state: which groups there are, and the number of the
 * configuration. So any leader goes on where the one before it stopped. Once there is a
 * configuration, even one that an operator made, the bootstrap is over for ever.
 *
 * Group 0; other replicas have nothing to do with it.
 */
#pragma once

#include "cluster/node/replica/group.h"

extern const struct replica_part bootstrap_part;

/* This node's file asks for groups, and as far as its replica of group 0 knows they have not joined. */
bool bootstrap_is_pending(const struct group *g0);
