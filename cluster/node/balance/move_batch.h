/* SPDX-License-Identifier: Apache-2.0 */
/*
 * move_batch.h - the planner's moves that run at the same time: either replicas that share no group and no
 * receiver, or the shards of one config. For group 0's leader, when all that it has proposed is applied.
 *
 * A batch is logged as the record "balance/moves" before its moves begin, so any leader can tell them from
 * those of healing or of an administrator. It cancels a move
 *   - when placement becomes manual;
 *   - when a receiver fills up;
 *   - when the move could hold up healing, which rebuilds one replica of a group at a time;
 *   - when shards go to a group that has lost its majority or a member, or whose node has been down for
 *     MOVE_RECEIVER_WAIT_MS. Until then they are copied, but not handed over (import.h).
 *
 * Below, `v` is from heal_view_cluster, and `c` from disk_reports_capacity.
 */
#pragma once

#include "cluster/base/placement/planner.h"
#include "cluster/node/replica/group.h"

#define MOVE_RECEIVER_WAIT_MS (30 * 60 * 1000)

struct move_batch {
    uint64_t config; /* the number of the config that moves its shards; 0: none */
    unsigned n_replicas;
    struct replica_step replicas[NODES_MAX];
};

/* The batch that runs, as recorded. False: there is none. */
bool move_batch_load(const struct group *g0, struct move_batch *ret);
/* What the nodes receive in all by those of its moves that have not ended. */
uint64_t move_batch_bytes(const struct group *g0, const struct capacity *c,
                          const struct move_batch *b);

/* How many replicas the group needs so that no shard on its way there loses a copy. On any node. */
unsigned move_batch_copies_due(const struct group *g0, uint32_t gid);

/* Starts the planner's next steps, and applies them to *c. BALANCE_MOVING, or why the first has to wait:
 * BALANCE_AWAITS_SPACE on node *ret_subject, or BALANCE_AWAITS_GROUP *ret_subject. */
enum balance_phase move_batch_start(struct group *g0, const struct capacity *v, struct capacity *c,
                                    uint32_t *ret_subject);
/* Cancels moves by the rules above, and removes those that have ended from the record. True: it has
 * cancelled one. *down_since is its memory between calls, 0 at first: the tick since which a receiver of
 * shards is down. */
bool move_batch_watch(struct group *g0, const struct capacity *v, const struct capacity *c,
                      const struct move_batch *b, uint64_t *down_since);

/* Proposes the config that *c describes; its groups with shards join, or all of them. */
NODISCARD int move_batch_assign(struct group *g0, const struct capacity *c, bool join_all);
