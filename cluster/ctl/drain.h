/* SPDX-License-Identifier: Apache-2.0 */
/*
 * drain.h - raftfsctl node drain: prepares a node for being stopped.
 *
 * It succeeds only if every group in use has a majority that counts without this node and without
 * all other drained ones (cluster/survey/health/redundancy.h). That is checked twice. Before the node is
 * marked, because a marked node gives up its leaderships, and with them the transfers that others
 * wait for. And after: group 0 orders the marks, so of two administrators who drain two nodes at
 * once, at least one sees the other's.
 */
#pragma once

#include "cluster/ctl/ctl.h"

/* force: waits for no other replica, nor fails for guests that are too old. Prints progress and errors; returns the exit status. */
int drain_node(const struct ctl *ctl, struct client *c, uint32_t node, bool force);
/* Is asked again and again about guests that have had the time to leave. Returns how many mounts the node may be stopped
 * with, or an error that ends the drain. */
typedef int drain_staying_fn(void *ctx, struct errmsg *msg);
/* The same as drain_node for the node that a roll has claimed (roll/claim.h). The timeout counts only while no replica gains.
 * -ERR_BUSY: it must not be stopped, also because of guests that stay; it may be drained even so. */
NODISCARD int drain_for_roll(const struct ctl *ctl, struct client *c, uint32_t node,
                             drain_staying_fn *staying, void *ctx, struct errmsg *msg);
/* A node that only this machine cannot reach may still serve guests, so the leader of group 0 must agree. Blocks. */
bool drain_is_down(struct client *c, uint32_t node);
