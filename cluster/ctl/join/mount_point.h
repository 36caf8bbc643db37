/* SPDX-License-Identifier: Apache-2.0 */
/* mount_point.h - changes to a mount point that send no request to what is mounted there, and trigger
 * no automount. Paths are absolute. All need root, and return -ERR_IO with the bare reason. */
#pragma once

#include <sys/types.h>
#include "cluster/base/err.h"

/* Makes the directory below any mounts immutable, so that not even root writes to the local disk while
 * the mount is missing. Creates it if it is absent, and fails if it has files. */
NODISCARD int mount_point_protect(const char *path, struct errmsg *msg);
/* Succeeds also if it was not protected. */
NODISCARD int mount_point_unprotect(const char *path, struct errmsg *msg);
/* Adds MOUNT_ATTR_* flags to the mount, in the mount namespace of a process. */
NODISCARD int mount_point_add_flags(pid_t process, const char *path, uint64_t flags,
                                    struct errmsg *msg);
