/* SPDX-License-Identifier: Apache-2.0 */
/* scratch.h - the directory that a task works in. */
#pragma once

#include "mr/task/process/sandbox.h"

/* Opens a file without a name in the current directory, where a task puts what does not fit into
 * memory. Returns its descriptor, or an error with msg. Not every file system can make such a file
 * at once: there it has a name for a moment. */
NODISCARD int scratch_open(struct errmsg *msg);

/* As root, before the process becomes the user: makes the absolute path of a scratch directory usable
 * for the user, though the store that it lies in is closed. Python, SQLite and many others make their
 * paths absolute. `dir` has no symbolic links. The process gets a mount namespace, in which the closed
 * directory holds nothing but the way. Where the system does not allow that, nothing changes.
 * Returns the open mountinfo of the original namespace, or -1 if the process is still in that. */
int scratch_open_way(const char *dir, const struct sandbox *user);

/* A raftfs runs as long as any copy of its mount exists, and private mounts, as in containers, do not
 * pass an unmount on to their copies. So call this, as root, whenever that descriptor has POLLPRI. */
void scratch_follow_unmounts(int original);
