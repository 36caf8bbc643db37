/* SPDX-License-Identifier: Apache-2.0 */
/*
 * rewound.h - the replicas of a node that has gone back in time (member/lives.h).
 *
 * Each keeps its log, and is suspect until a leader has repaired it. cluster/raft/rewind.c says why
 * that is safe. The node may also have had other replicas in its lost time. So every replica that it
 * opens is rewound, too, until group 0 has caught up and the log marks the rest (damage.h).
 *
 * A rewound replica without a leader asks every linked node for the end of its log. It may vote once
 * these have answered:
 *
 *   - every linked node, since the group may have gained members that this replica does not know;
 *   - the voters according to the most complete log;
 *   - the nodes that hold the group according to group 0, which therefore recovers first.
 *
 * node_config.vote_without names nodes for which it does not wait. Only a log that can be elected sets
 * the floor, so entries that no voter has any more are lost, even if a learner has them. The new
 * history begins in a far later term, so such a node that returns stops as diverged, or is overwritten.
 */
#pragma once

#include "cluster/node/link/conn.h"
#include "cluster/node/part.h"

/* The node has gone back. Not between collect and apply. */
void rewound_begin(struct node *n);
/* A replica of this group is being opened: is it rewound? */
bool rewound_opens(struct node *n, uint32_t gid);
/* Removes the marks that are no longer needed. */
void rewound_tick(struct node *n);

/* Adds went_back, served_old, and the flags PEER_AWAITS and PEER_VOTES_WITHOUT to a status. */
void rewound_counters(struct node *n, struct counter_list *list);

int serve_log_end_ask(struct conn *c, uint64_t id, struct bytes body);
int serve_log_end(struct conn *c, uint64_t id, struct bytes body);
extern const struct replica_part rewound_part;
