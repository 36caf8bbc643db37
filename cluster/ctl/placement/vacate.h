/* SPDX-License-Identifier: Apache-2.0 */
/*
 * vacate.h - moves the replicas of all groups besides group 0 away from a node, to those that
 * planner.h chooses; where no other node answers, a group lives on one replica less.
 *
 * It asks, looks, and asks again, so it may be interrupted and repeated; the groups go on by
 * themselves with what was asked.
 */
#pragma once

#include "cluster/ctl/ctl.h"

enum vacate_mode {
    VACATE_MOVE,
    /* The node is dead, and its successor can be added only after it is removed. Groups with up to
     * PLACEMENT_REPLICAS just drop it, so that nothing is copied twice. */
    VACATE_FOR_SUCCESSOR,
};

/* Returns when no group lives at the node that can move; 1: there was none. Prints how far it is.
 * -ERR_TIMEOUT: nothing has moved for `timeout_s`; -ERR_INVALID: a group has its only replica there
 * and there is no other node; -ERR_NO_SPACE: the nodes that could take a replica lack the space;
 * those of members_ask and members_tell; with text. */
NODISCARD int vacate_node(struct client *c, uint32_t node, enum vacate_mode mode,
                          unsigned timeout_s, struct errmsg *msg);
