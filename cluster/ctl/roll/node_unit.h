/* SPDX-License-Identifier: Apache-2.0 */
/* node_unit.h - a node's unit raftfsd@nID on its machine. Destinations and their errors are those of remote/ssh.h. */
#pragma once

#include "cluster/base/err.h"

enum node_unit_state {
    NODE_UNIT_INACTIVE, /* also while it starts or stops */
    NODE_UNIT_OUTDATED, /* its program was replaced since it started */
    NODE_UNIT_CURRENT,
};

/* -ERR_CONFIG: a restart of the unit would not run an archive's raftfsd, or it runs a node of another cluster. */
NODISCARD int node_unit_probe(const char *destination, uint64_t cluster, uint32_t node,
                              enum node_unit_state *ret_state, struct errmsg *msg);
/* Returns once the unit runs `build`, which must be installed. It never stops a process of that build, so a call that
 * arrives late does no harm. */
NODISCARD int node_unit_restart(const char *destination, uint32_t node, const char *build,
                                struct errmsg *msg);
/* Starts the unit again if it has failed for good, and does not wait. It stops nothing. */
NODISCARD int node_unit_revive(const char *destination, uint32_t node, struct errmsg *msg);
