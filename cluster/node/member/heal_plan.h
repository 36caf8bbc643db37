/* SPDX-License-Identifier: Apache-2.0 */
/*
 * heal_plan.h - what healing does next (heal.h), as a pure function of what group 0's leader sees.
 *
 * The rules:
 *   - A node is *due* once it has been down for heal-after. A drained node never is.
 *   - While several nodes or a whole zone are down, healing is paused: no time is counted and
 *     nothing is begun. A node that no group counts on any more is not among these. But one machine,
 *     which is the nodes with the same zone and host, is healed if PLACEMENT_REPLICAS zones are up.
 *   - In a group's home a due node is replaced by one that is up, not drained and has the space
 *     (placement.h). A home keeps its size, and a group gets one new replica at a time. With three
 *     zones or more, it waits rather than give one zone half of its replicas.
 *   - With automatic placement the heaviest replica goes first, to the node that is then least full.
 *   - If the new node is due itself, or fills up, another takes its place. If there is none, or if
 *     the old node returns and catches up first, the old home is restored.
 *   - In group 0 a due voter is demoted. A learner takes its vote if the remaining voters would
 *     tolerate fewer failures. Fewer than three voters are never left. When the node has returned
 *     and caught up, both are undone.
 *   - With VOTERS_MAX voters in group 0 and no node down, a learner takes the vote of a node in a
 *     zone that has too many.
 *   - With three zones or more and all voters up, no zone keeps half of group 0's votes
 *     (placement_votes).
 * Undoing, and the last two rules, do not depend on heal-after.
 */
#pragma once

#include "cluster/base/placement/capacity.h"
#include "cluster/base/proto/heal_state.h"

struct heal_timers {
    uint32_t heal_after_ms; /* 0: never */
    bool has_reports;       /* the nodes have had the time to send theirs */
    bool zones_changing;    /* nodes without a zone may be about to publish one */
};

enum heal_change_kind { HEAL_CHANGE_NONE, HEAL_CHANGE_HOME, HEAL_CHANGE_VOTERS };

struct heal_change {
    enum heal_change_kind kind;
    uint32_t gid;
    uint32_t from, to;     /* who leaves and who joins the home, or the voters; either may be 0 */
    struct node_set nodes; /* the new home, or the new voters of group 0 */
    const char *why;       /* static, for the log */
};

/* Advances *state, which was last advanced elapsed_ms ago, and returns at most one change. The
 * state must be logged before the change. The change may then be lost: the next call notices. */
struct heal_change heal_plan(const struct capacity *v, const struct heal_timers *timers,
                             uint32_t elapsed_ms, struct heal_state *state);
