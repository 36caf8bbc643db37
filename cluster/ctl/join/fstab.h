/* SPDX-License-Identifier: Apache-2.0 */
/* fstab.h - the line of /etc/fstab that mounts a cluster. `conf` and `mount_point` are absolute. */
#pragma once

#include "cluster/base/bytes.h"
#include "cluster/base/err.h"

struct fstab_state {
    bool has_line;   /* with any options */
    bool automounts; /* by that line, or by the one that fstab_add writes */
    bool is_mounted;
};

/* Changes nothing, and triggers no automount. -ERR_CONFIG: the mount point has another line, another
 * mount or files, or its path has a symbolic link. */
NODISCARD int fstab_check(const char *conf, const char *mount_point, struct fstab_state *ret,
                          struct errmsg *msg);
/* Creates the mount point, and appends the line atomically. All other bytes of the file stay. */
NODISCARD int fstab_add(const char *conf, const char *mount_point, struct errmsg *msg);
/* Replaces the file atomically, and keeps its mode. */
NODISCARD int fstab_write(struct bytes text, struct errmsg *msg);
/* Waits until no other raftfsctl sets this machine up. Returns a descriptor to close, or -1 for other users
 * than root, who change neither fstab nor units. */
int fstab_lock(void);
