/* SPDX-License-Identifier: Apache-2.0 */
/* save.h - writes a moment or a snapshot of a running cluster as a stream. */
#pragma once

#include "cluster/backup/stream.h"
#include "cluster/base/proto/snapshot.h"
#include "cluster/client/client.h"

struct save_progress {
    unsigned shard, shards; /* how many are done, of those that have to be read */
    struct backup_totals totals;
    uint64_t stream_bytes;
    bool needs_snapshot; /* after an error: moves or restarts have cost it its moment */
};

struct save_options {
    const struct snapshot_info *snapshot; /* what to save; NULL: the present moment */
    const struct backup_head *base;       /* what it may build on; NULL: a full one */
    const struct backup_head *previous;   /* the last backup, if the base may be older; or NULL */
    const char *const *base_paths;        /* with a base: its files, as for base_copies_create */
    const struct backup_key *key;         /* of the stream and its base; NULL: none */
    uint64_t rate;                        /* bytes a second that are read at most; 0: no limit */
    void (*tell)(void *ctx, const struct save_progress *p); /* after each MiB or so; or NULL */
    void (*on_lost)(void *ctx, struct bytes key);           /* for each gap; or NULL */
    void *ctx;
};

/* The stream goes to fd and is not synced. It is a full one if the base is of another cluster, or if
 * the cluster is behind it or `previous`: then it has lost writes, and may have reused their versions.
 * A value that the cluster has lost is no error: it becomes a gap, and counts in the totals. Errors have text.
 * *ret is set in any case. */
NODISCARD int save_run(struct client *c, int fd, const struct save_options *o,
                       struct backup_head *ret_head, struct save_progress *ret, struct errmsg *msg);
