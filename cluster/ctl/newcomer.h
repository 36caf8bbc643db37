/* SPDX-License-Identifier: Apache-2.0 */
/* newcomer.h - what `node add` decides for a new node: its zone, and whether it votes. Pure. */
#pragma once

#include "cluster/ctl/placement/homes.h"
#include "cluster/setup/machine.h"

/* Sets *zone, unless the node was given one or needs none; g_free it. The node gets the zone of its machine
 * if it has a disk, if it shares one of three or more hosts, or if that zone has the host's name.
 * -ERR_CONFIG: a member on the machine would stay outside of the zone, because it has none. That does not
 * hold up the replacement of a node (`leaving`, else 0). */
NODISCARD int newcomer_zone(const struct homes *now, const struct cluster_init_node *node,
                            uint32_t leaving, char **zone, struct errmsg *msg);
/* The nodes on their machine once these have joined, and `leaving` (or 0) has left. */
unsigned newcomer_machine_nodes(const struct homes *now, const struct node_list *added,
                                uint32_t leaving);
/* If this learner of group 0 got a vote, would the leader take one away from its zone? */
bool newcomer_crowds_zone(const struct homes *now, uint32_t node);
