/* SPDX-License-Identifier: Apache-2.0 */
/*
 * walk.h - a group's leader takes the group through a pass of the scrub: it logs one piece after
 * another, collects the reports, saves the position in group 0, and orders a repair (README.md).
 *
 * All that it must not forget is in the group's record. It continues from that record after each
 * save, and saves only if the record is still the one that it began from. So a leader that is deposed,
 * or whose replica of group 0 is behind, changes nothing and orders no repair.
 */
#pragma once

#include "cluster/node/link/conn.h"
#include "cluster/node/replica/group.h"

/* So long a pass waits for a replica that is away before it goes on without it. */
#define SCRUB_PATIENCE_MS           (30 * 60 * 1000) /* a reboot costs no verification */
#define SCRUB_PATIENCE_REQUESTED_MS 20000            /* somebody is waiting */

extern const struct replica_part scrub_walk_part;

/* For the table of serve.c. */
int serve_scrub_report(struct conn *c, uint64_t id, struct bytes body);
