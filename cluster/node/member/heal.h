/* SPDX-License-Identifier: Apache-2.0 */
/*
 * heal.h - the replicas of a node that stays down are rebuilt on other nodes.
 *
 * Group 0's leader does it, with its own `heal-after`. Several times a second it looks at the
 * cluster, has heal_plan.h decide, logs the new state (base/proto/heal_state.h) if it differs, and then
 * at most one change:
 *
 *   a group's home    as an administrator sets it. The group's leader does the rest, and it alone
 *                     decides when the swap is safe (replica_move.h).
 *   group 0's voters  by a joint configuration. No node ever leaves the configuration.
 *
 * It looks only when everything that it, or an administrator, has proposed about members and homes
 * is applied. So each decision starts from the result of the one before it.
 *
 * Time is counted by the leader alone, in ticks, and logged in steps of at most 10 s. A change of
 * leader loses less than one step: healing begins late, never early.
 *
 * The leader has no replica of most groups. So while a node is due or a group is being healed, each
 * node sends it a HEAL_REPORT every second: its free space, and the groups that it leads. Automatic
 * placement needs these reports, too.
 */
#pragma once

#include "cluster/node/link/conn.h"
#include "cluster/node/replica/group.h"

extern const struct replica_part heal_part;

/* For the table of serve.c. */
NODISCARD int serve_heal_report(struct conn *c, uint64_t id, struct bytes body);

/* These two at group 0's leader. Settled: it knows who is up, and what was proposed about members and homes
 * is applied. */
struct capacity;
void heal_view_cluster(const struct group *g0, struct capacity *ret);
bool heal_is_settled(const struct group *g0);

/* As this node has applied the record; for its counters. */
struct heal_figures {
    unsigned nodes_due;  /* down for heal-after, and not healed yet */
    unsigned rebuilding; /* groups */
    unsigned blocked;    /* groups that cannot be healed now */
    bool paused;
};
struct heal_figures heal_figures(const struct group *g0);
