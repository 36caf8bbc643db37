/* SPDX-License-Identifier: Apache-2.0 */
/* Transfers of snapshots: counts how they began again, and crashes either side in the middle. */
#pragma once

#include "cluster/base/defs.h"

struct sim_node;

/* The last transfer of a group's state to a node. */
struct transfer_seen {
    unsigned from;
    uint64_t life, sender_life;
    bool installed;
};

void transfer_logged(struct sim_node *sn, const char *text); /* sees each line of a node's log */
