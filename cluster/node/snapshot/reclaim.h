/* SPDX-License-Identifier: Apache-2.0 */
/*
 * reclaim.h - what each group's leader does for the marks and the history of its shards
 * (cluster/kv/snapshot/marks.h). It has one such entry in the log at a time:
 *
 *   BODIES     if a shard does not store large values apart yet
 *   MARK_DROP  for the marks that this node's replica of group 0 shows as gone (snapshot_is_gone). The one
 *              rule covers removed snapshots, failed attempts, late marks, and shards that were moving.
 *   SWEEP      while a shard needs it. While clients write to this node, sweeping gets a third of the time.
 *
 * A full disk refuses none of them.
 */
#pragma once

#include "cluster/node/link/request.h"

extern const struct replica_part reclaim_part;

/* For the table of serve.c. */
NODISCARD int serve_snapshot_usage(struct conn *c, uint64_t id, struct bytes body);
NODISCARD int serve_history_list(struct conn *c, uint64_t id, struct bytes body);

/* Adds the counters about snapshots to a status. */
void reclaim_counters(struct node *n, struct counter_list *list);

/* After its shard's first mark, a write has more inputs (../replica/damaged_inputs.h): the inline values that it
 * replaces. Such a MARK *overtakes* the writes that come before it is applied, and are not logged yet.
 * These must be answered with BUSY, so that they are checked again. */
void reclaim_mark_logged(struct group *g); /* as this leader's last entry */
bool reclaim_mark_overtakes(const struct group *g, const struct request *r);
