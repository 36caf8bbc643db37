/* SPDX-License-Identifier: Apache-2.0 */
/* init_repeat.h - lets `raftfsctl init --ssh` be given again, after it has made all, some or none of its files. */
#pragma once

#include "cluster/setup/cluster_init.h"

/* Nodes of a request that have not joined, and to which it gives another address than they have. */
struct init_moved {
    unsigned n;
    const struct cluster_init_node *nodes[NODES_MAX];
};

/* Looks at o->dir, for a request with `is_repeatable` that lists its nodes.
 *   1            the cluster exists, and is the one asked for, except for the addresses of `ret_moved`
 *   0            it is still to be made; what an interrupted cluster_init left has been removed
 *   -ERR_EXISTS  the directory holds something else */
NODISCARD int init_repeat(const struct cluster_init *o, struct init_moved *ret_moved,
                          struct errmsg *msg);
/* Writes the new address of such a node into its configuration, with the zone that is named after its host.
 * If the node turns out to be on this machine, its empty data directory goes to its disk. */
NODISCARD int init_repeat_move(const struct cluster_init *o, const struct cluster_init_node *node,
                               struct errmsg *msg);
