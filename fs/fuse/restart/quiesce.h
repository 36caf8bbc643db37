/* SPDX-License-Identifier: Apache-2.0 */
/*
 * quiesce.h - the old server's part of an upgrade: a thread that waits for IPC_HAND_OVER, brings the mount to a
 * state in which a crash loses nothing, and exits the process. If that takes too long, the server goes on.
 * Errors are the codes of err.h.
 */
#pragma once

#include "fs/fuse/base/slots.h"
#include "fs/fuse/restart/ipc.h"

struct quiesce_ops {
    /* At the beginning of an attempt, and with false at the end of one that has failed. Does not block. */
    void (*announce)(void *ctx, bool on);
    /* Stores what is only in memory: once while requests are served, to shorten the pause, and once during it.
     * It runs on a thread of its own, and may outlast the attempt. */
    int (*store)(void *ctx, bool paused, struct errmsg *msg);
    void (*leave)(void *ctx); /* right before the exit */
};

struct quiesce;

/* All are borrowed. */
NODISCARD int quiesce_create(struct slots *slots, const struct quiesce_ops *ops, void *ctx,
                             struct quiesce **ret);
void quiesce_destroy(struct quiesce *d); /* waits for an attempt and its `store`; accepts NULL */
