/* SPDX-License-Identifier: Apache-2.0 */
/*
 * planner.h - the moves that let a cluster use all its disks, whatever their sizes. Pure; capacity.h
 * defines the terms.
 *
 * Many small groups would make that easy, but each costs CPU time and memory. Large groups cannot be
 * healed, as one node needs the space for a whole replica. So there is about one group for each node, and
 * they differ in size up to a limit. The next step is the first of these that is possible:
 *
 *   1. Give a group a replica that it lacks, or move apart two that share a zone.
 *   2. Move the smallest shard out of a group that is above the limit.
 *   3. Move a replica off an overloaded node, or to a half empty one. Only the receiver needs space, so this
 *      is how a full cluster grows.
 *   4. Move a shard off an overloaded node. That copies it to every replica of its new group.
 *   5. As 3, although that overloads the receiver, from which data then has to move on.
 *
 * If no group suits a shard, an empty one is first moved to the emptiest nodes, or created there.
 *
 * Steps 3 to 5 lower the sum of load * load / size over the nodes, so a plan ends. No step leaves data with
 * fewer copies or in fewer zones. It takes a larger imbalance to start than to continue, so sizes that
 * waver cause no moves.
 *
 * BY_COUNT, for manual placement, moves no shards. After step 1, one replica after another goes from a node
 * with the most to one with the fewest, until they differ by one at most, as far as the zones allow. Silent
 * groups are left alone. All moves of such a plan start together, so they must fit the nodes' present room.
 */
#pragma once

#include "cluster/base/placement/capacity.h"

struct planner_step {
    enum { PLAN_REPLICA, PLAN_SHARD, PLAN_GROUP } kind;
    unsigned group;       /* index of the one that moves, gets the shard, or is created */
    struct node_set home; /* of that group, afterwards */
    uint32_t from, to;    /* PLAN_REPLICA: node ids; from 0: the group gets one more */
    unsigned shard;       /* PLAN_SHARD */
    uint64_t bytes;       /* that each receiving node gets */
};

bool planner_next(const struct capacity *c, struct planner_step *ret); /* false: there is none */
bool planner_next_repair(const struct capacity *c, struct planner_step *ret); /* only step 1 */
void planner_apply(struct capacity *c, const struct planner_step *s);

/* The best node (placement.h) that has the room to take the place of `from` in a group, or with `from` 0 to
 * join it; 0: there is none. For a model without shards, which need not list the group. */
uint32_t planner_choose(const struct capacity *c, const struct capacity_group *g, uint32_t from);

struct planner_totals {
    unsigned replicas, shards, groups; /* steps of each kind */
    uint64_t bytes;                    /* that all nodes receive */
};
/* Applies all steps to *c. */
struct planner_totals planner_run(struct capacity *c);
