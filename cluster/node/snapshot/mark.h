/* SPDX-License-Identifier: Apache-2.0 */
/* mark.h - what the leader of each group does for group 0's leader while a snapshot is taken (take.h). */
#pragma once

#include "cluster/node/link/conn.h"

/* For the table of serve.c. PROBE: ERR_NO_SPACE if this node's disk is nearly full. HOLD: ERR_BUSY if a
 * backup or a later snapshot holds the group. MARK: ERR_STALE if the hold has ended. */
NODISCARD int serve_snapshot_probe(struct conn *c, uint64_t id, struct bytes body);
NODISCARD int serve_snapshot_hold(struct conn *c, uint64_t id, struct bytes body);
NODISCARD int serve_snapshot_mark(struct conn *c, uint64_t id, struct bytes body);
