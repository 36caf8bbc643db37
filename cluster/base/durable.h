/* SPDX-License-Identifier: Apache-2.0 */
/*
 * durable.h - syncing directories, and writing small files so that they survive a crash.
 *
 * Any thread; all calls wait for the disk. They return 0 or a code of err.h. After a failure errno is
 * set, too, and `msg`, which may be NULL, names the path and the cause. A file belongs to the calling
 * user, and is never written through a link. Code that runs in the simulator uses disk.h instead.
 */
#pragma once

#include <sys/types.h>
#include "cluster/base/bytes.h"
#include "cluster/base/err.h"

/* A flag for `mode`: the file gets exactly these permissions, whatever the umask is. */
#define DURABLE_NO_UMASK ((mode_t)1 << 16)

/* These make the names in a directory durable: in `dir`, or in the one that contains `path`. */
NODISCARD int durable_sync_dir(const char *dir, struct errmsg *msg);
NODISCARD int durable_sync_parent(const char *path, struct errmsg *msg);

/* Creates a file and syncs its content. The caller syncs the directory. Returns -ERR_EXISTS if the
 * name is taken. A failure leaves no new file, but a crash may leave an incomplete one. */
NODISCARD int durable_create(const char *path, struct bytes content, mode_t mode,
                             struct errmsg *msg);
/* Like durable_create, but first removes a file that an interrupted call has left. */
NODISCARD int durable_recreate(const char *path, struct bytes content, mode_t mode,
                               struct errmsg *msg);

/* Creates or replaces a file atomically, and syncs its directory. The temporary file is `path` plus
 * `suffix`, so two calls for one path must not run at once. */
NODISCARD int durable_replace(const char *path, const char *suffix, struct bytes content,
                              mode_t mode, struct errmsg *msg);
