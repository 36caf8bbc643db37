/* SPDX-License-Identifier: Apache-2.0 */
/*
 * restore.h - fills a new cluster with the keys of a backup.
 *
 * The cluster must have the same number of shards, and hold nothing. From the first write to the
 * last a row says that it is not whole (cluster/base/proto/restoring.h), so that nobody mounts it. The row
 * names the backup, the session that fills the cluster, and how many shards are done.
 *
 * After a crash or a lost connection the same call goes on. Another backup begins anew, and removes
 * what is there. Either waits until the session before has ended: then none of its writes can come
 * late, and land on files that are in use by then.
 */
#pragma once

#include "cluster/backup/chain.h"
#include "cluster/client/client.h"

struct restore_progress {
    unsigned shard, shards; /* how far it is */
    uint64_t rows, bytes;   /* written by this call */
    bool waits;             /* until the session of a restore before has ended */
};

struct restore_options {
    unsigned timeout_ms; /* without any answer */
    uint64_t rate;       /* bytes a second that are written at most; 0: no limit */
    /* Called now and then, at least once a second while something gets on. */
    void (*tell)(void *ctx, const struct restore_progress *p);
    /* Called when the cluster has been accepted and marked, before any key is restored; or NULL. */
    int (*prepare)(void *ctx, struct errmsg *msg);
    /* Called if the chain has gaps (chain_skip_damage), when all else is written and before the cluster may be
     * used. It writes under `session`. If it does not get to its end, the next restore starts over. */
    int (*repair)(void *ctx, uint64_t session, struct errmsg *msg);
    void *ctx;
};

/* -ERR_EXISTS: it holds something; -ERR_LOCKED: another restore is at it; -ERR_FORMAT: the cluster is
 * too old for the backup; -ERR_INVALID: another number of shards; -ERR_CORRUPT: the backup is damaged;
 * all with text. *ret is set in any case. */
NODISCARD int restore_run(struct client *c, struct chain *chain, const struct restore_options *o,
                          struct restore_progress *ret, struct errmsg *msg);
