/* SPDX-License-Identifier: Apache-2.0 */
/*
 * snapshot_source.h - reads all keys of a snapshot (cluster/base/proto/snapshot.h), as moment.h does for a
 * moment. Its marks are the shards' counters, so backups of both kinds can build on each other.
 *
 * The nodes hold nothing for the reader. Each read is routed like any other, so it survives restarts and
 * shard moves, and waits up to SNAPSHOT_SOURCE_WAIT_S for a group that does not answer.
 *
 * All errors have a text. -ERR_NOT_FOUND: the snapshot does not exist, or has been removed.
 */
#pragma once

#include "cluster/backup/moment.h"
#include "cluster/base/proto/snapshot.h"

#define SNAPSHOT_SOURCE_WAIT_S 900 /* long enough for all machines to reboot */

NODISCARD int snapshot_source_find(struct client *c, const char *name, struct snapshot_info *ret,
                                   struct errmsg *msg);
/* Fills one counter for each of client_shards. */
NODISCARD int snapshot_source_counters(struct client *c, const struct snapshot_info *snapshot,
                                       uint64_t *counters, struct errmsg *msg);
/* As moment_read. */
NODISCARD int snapshot_source_read(struct client *c, const struct snapshot_info *snapshot,
                                   unsigned shard, uint64_t since, struct bytes after,
                                   struct arena *a, struct moment_row **ret, size_t *ret_n,
                                   bool *ret_end, struct errmsg *msg);
