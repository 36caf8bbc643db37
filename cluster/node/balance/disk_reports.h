/* SPDX-License-Identifier: Apache-2.0 */
/*
 * disk_reports.h - each second, every node tells group 0's leader the size of its disk, and of the shards
 * that it leads (DISK_REPORT). The leader keeps the last figures in memory, in one table with those of
 * HEAL_REPORT (../member/heal.h). Healing and the planner both read it. The node's thread.
 */
#pragma once

#include "cluster/base/placement/capacity.h"
#include "cluster/node/link/conn.h"
#include "cluster/node/replica/group.h"

extern const struct replica_part disk_reports_part;

NODISCARD int serve_disk_report(struct conn *c, uint64_t id, struct bytes body);
void disk_reports_take_healing(struct group *g0, uint32_t from, const struct msg_heal_report *m);

/* The rest is for group 0's leader. */

/* The node as it last reported; it is `usable` if that was recently. */
struct capacity_node disk_reports_node(const struct group *g0, uint32_t id);
/* Adds the figures of those nodes and groups of *v that a recent HEAL_REPORT covers. */
void disk_reports_fill_view(const struct group *g0, struct capacity *v);
/* The cluster, without nodes that are down and hold nothing. It has no shards while group 0 owns any.
 * v: from heal_view_cluster. */
void disk_reports_capacity(const struct group *g0, const struct capacity *v, struct capacity *ret);
/* A disk has changed its size by much, but not yet for long enough to count. */
bool disk_reports_resizing(const struct group *g0);
/* Has each shard been reported at all; and by its owner, recently and after this tick? */
bool disk_reports_measured(const struct group *g0);
bool disk_reports_complete(const struct group *g0, uint64_t since);
/* For so long, or until its disk is enlarged, the node gets only smaller moves than this one. */
void disk_reports_did_not_fit(struct group *g0, uint32_t id, uint64_t bytes, uint64_t ticks);
/* While these calls go on, no node's size falls: a move keeps files that no store counts. */
void disk_reports_hold_sizes(struct group *g0);
