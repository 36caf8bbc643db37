/* SPDX-License-Identifier: Apache-2.0 */
/* join.h - makes this machine what a bundle says: its files, its units and its mount. */
#pragma once

#include "cluster/setup/bundle.h"

/* The last line of the report after success. A caller on another machine looks for it. */
#define JOIN_READY  "ready to join\n"
#define JOIN_JOINED "joined\n"
/* A line of the report for each node that listens. */
#define JOIN_NODE_RUNS "raftfsd@n%u runs, and starts at boot\n"

enum join_mode {
    JOIN_CHECK,    /* changes nothing */
    JOIN_NO_START, /* writes the files and the line of fstab */
    JOIN_START, /* also enables and starts units, and restarts only mounts whose key it changes */
};

/* Checks everything before it changes anything, and can be repeated. Appends lines for the
 * user to `report`, also if it fails. The directory must belong to no other cluster, each node's
 * address must be this machine's and free, and a node that has joined must still have its data.
 * A key that differs from the bundle's is an error. */
NODISCARD int join_machine(const struct bundle *b, enum join_mode mode, GString *report,
                           struct errmsg *msg);
