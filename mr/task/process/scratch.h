/* SPDX-License-Identifier: Apache-2.0 */
/* scratch.h - the directory that a task works in. */
#pragma once

#include "mr/task/process/sandbox.h"

/* Opens a file without a name in the current directory, where a task puts what does not fit into
 * memory. Returns its descriptor, or an error with msg. Not every file system can make such a file
 * at once: there it has a name for a moment. */
NODISCARD int scratch_open(struct errmsg *msg);

/* As root, before the process becomes the user: has the path of a scratch directory lead there for
 * the user, too, though the store that it lies in is closed. Interpreters such as Python open a
 * script by its absolute path. The process gets its own view of the file system, in which the
 * closed directory holds nothing but the way, and raftfs is mounted only where an unmount outside
 * reaches it. Where the system does not allow that, all stays. */
void scratch_open_way(const char *dir, const struct sandbox *user);
