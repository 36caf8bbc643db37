/* SPDX-License-Identifier: Apache-2.0 */
/*
 * mount_fd.h - mounts as descriptors, which can be made in one root and attached in another.
 *
 * None of these calls asks a file system anything, so none waits for one that hangs. All mounts are
 * nosuid. Errors are negative errnos.
 */
#pragma once

#include "cluster/base/defs.h"

enum mount_flags {
    MOUNT_WRITABLE = 1 << 0,
    MOUNT_DEVICES = 1 << 1,
    MOUNT_ALONE = 1 << 2, /* without the mounts below it */
};

/* A mount that shows the file or directory `source`. It allows no more than the original does. */
NODISCARD int mount_fd_copy(int source, enum mount_flags flags);
/* A new file system. `options` are as for mount(8), and each has a value. */
NODISCARD int mount_fd_create(const char *type, const char *options, enum mount_flags flags);
/* A new /proc. It treats access times as the present one does: a user namespace gets no other. */
NODISCARD int mount_fd_create_proc(void);
NODISCARD int mount_fd_attach(int mount, int target);
/* Makes it read-only, but not the mounts below it. */
NODISCARD int mount_fd_seal(int mount);
