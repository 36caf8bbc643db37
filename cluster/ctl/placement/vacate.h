/* SPDX-License-Identifier: Apache-2.0 */
/*
 * vacate.h - moves the replicas of all groups besides group 0 away from some nodes, to those that
 * planner.h chooses; where no other node answers, a group lives on one replica less.
 *
 * It asks, looks, and asks again, so it may be interrupted and repeated; the groups go on by
 * themselves with what was asked.
 */
#pragma once

#include "cluster/ctl/ctl.h"

enum vacate_mode {
    VACATE_MOVE,  /* refuses to make a group depend on one zone (placement_crowds_zone) */
    VACATE_FORCE, /* only warns of that */
    /* The node is dead, and its successor can be added only after it is removed. Groups with up to
     * PLACEMENT_REPLICAS just drop it, so that nothing is copied twice. */
    VACATE_FOR_SUCCESSOR,
};

/* Nodes that leave together, so that none of them gets the replicas of another. */
struct leavers {
    unsigned n;
    uint32_t ids[NODES_MAX];
};

/* Returns when no group lives at the nodes that can move; 1: there was none. Prints how far it is.
 * -ERR_TIMEOUT: nothing has moved for `timeout_s`; -ERR_INVALID: a group has all its replicas there
 * and there is no other node; -ERR_NO_SPACE: the nodes that could take a replica lack the space;
 * -ERR_CONFIG: see VACATE_MOVE; -ERR_TOO_BIG: a group cannot exchange so many members at once;
 * those of members_ask and members_tell; with text. */
NODISCARD int vacate_nodes(struct client *c, const struct leavers *nodes, enum vacate_mode mode,
                           unsigned timeout_s, struct errmsg *msg);
