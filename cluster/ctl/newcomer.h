/* SPDX-License-Identifier: Apache-2.0 */
/* newcomer.h - what `node add` decides for a new node: its zone, and whether it votes. Pure. */
#pragma once

#include "cluster/ctl/placement/homes.h"
#include "cluster/setup/machine.h"

/* For a node that was given no zone. With a disk it gets the zone of its machine. Without one it does so
 * only if that zone exists under the host's name. *ret: NULL for none; g_free it. -ERR_CONFIG: a member
 * on the same machine, other than `leaving`, has no zone. */
NODISCARD int newcomer_zone(const struct homes *now, const struct cluster_init_node *node,
                            uint32_t leaving, char **ret, struct errmsg *msg);
/* The nodes on their machine once these have joined, and `leaving` (or 0) has left. */
unsigned newcomer_machine_nodes(const struct homes *now, const struct node_list *added,
                                uint32_t leaving);
/* If this learner of group 0 got a vote, would the leader take one away from its zone? */
bool newcomer_crowds_zone(const struct homes *now, uint32_t node);
