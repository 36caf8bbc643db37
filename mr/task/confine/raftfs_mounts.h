/* SPDX-License-Identifier: Apache-2.0 */
/*
 * raftfs_mounts.h - keeps a task's mount namespace from holding on to a raftfs.
 *
 * A raftfs runs as long as any copy of its mount exists, and private mounts, as in containers, do not
 * pass an unmount on to their copies. These functions need the rights to unmount.
 */
#pragma once

#include "cluster/base/defs.h"

/* Opens the table of the present namespace. It has POLLPRI after each change. Or a negative errno. */
NODISCARD int raftfs_mounts_open_table(void);
/* Unmounts each raftfs that this table, of the original namespace, no longer has. */
void raftfs_mounts_follow(int original);
/* Unmounts each raftfs at or below a directory. Once that is covered, they are out of reach. */
void raftfs_mounts_leave(const char *dir);
