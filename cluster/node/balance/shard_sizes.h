/* SPDX-License-Identifier: Apache-2.0 */
/*
 * shard_sizes.h - a leader's estimate of the bytes in each of its shards.
 *
 * A store knows its live bytes in all, and the size of any range of its index. So the former are divided
 * in proportion to the latter. A shard may be off by some megabytes, but the sum is right, and it is the
 * sum that decides whether anything moves. Exact counters would cost each write, and a scan of every
 * store that exists.
 *
 * The index may be on disk, so a reader thread measures it. All else runs on the node's thread.
 */
#pragma once

#include "cluster/node/replica/group.h"

extern const struct replica_part shard_sizes_part;

/* Appends the shards that the group serves to m->shards, which has room for SHARDS_MAX; none, until they
 * are measured. */
void shard_sizes_report(struct group *g, struct msg_disk_report *m);
