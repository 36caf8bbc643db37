/* SPDX-License-Identifier: Apache-2.0 */
/*
 * source.h - a client whose reads are answered in this process, as by a backup, and not by a cluster.
 *
 * It is read-only, and has no nodes, session or promises. Its transactions are gets and scans of any shards; one with
 * a write, a compare or a snapshot gives -ERR_DENIED. They run in the thread that waits for them, and neither a
 * deadline nor a cancel ends them. Requests that need a node fail.
 */
#pragma once

#include "cluster/client/client.h"

struct client_source {
    uint64_t id; /* for client_cluster */
    uint16_t shards;
    unsigned level;
    /* Answers one read as a node would, with memory from `a`. Any thread. An error is the transaction's. */
    int (*read)(void *ctx, const struct kv_read *read, struct arena *a, struct kv_result *ret);
    void *ctx;
};

/* The source outlives the client. */
NODISCARD int client_create_for_source(const struct client_source *source, struct client **ret);
