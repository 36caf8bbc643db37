/* SPDX-License-Identifier: Apache-2.0 */
/*
 * tripwires.h - notices when a command looks for a path that it names, that the node has, and that its root hides.
 *
 * A tripwire is a dangling symbolic link in place of that path. The command gets ENOENT, as it would without it, and
 * the kernel sets the link's access time. A path that is only text, such as a pattern of grep, is never looked up.
 *
 * In /tmp and /var/tmp a link would keep a command from making its own file. There the evidence is that the kernel
 * remembers a failed lookup of a name that no command has created. It remembers none on tmpfs.
 *
 * Not noticed are a mere lstat(2) of a link, paths in /dev/shm, directories that are shown in part, and shared ones
 * such as /home itself. On a network or FUSE file system, a path is assumed to exist unless the kernel knows better.
 *
 *   tripwires_choose in the node's root, tripwires_lay in the new one; both with the user's rights
 */
#pragma once

#include <glib.h>
#include "cluster/base/err.h"

#define TRIPWIRE_TARGET "/.hidden/by/raftfs"

/* Keeps those of these canonical paths that exist and lie apart from the settled view. The wire for one of `unfollowed`
 * is at the directory above it, for programs that do not follow a link at the end. The lists may be NULL. */
void tripwires_choose(const GPtrArray *view, char *const *paths, char *const *unfollowed);
/* Before root_seal. */
NODISCARD int tripwires_lay(struct errmsg *msg);

/* Does this absolute path lead to or through a wire, by its text? Then it is hidden, and the task must not look it
 * up for its own purposes: that would be blamed on a command. */
bool tripwires_lie_on(const char *path);
/* The paths that were looked for since the wires were laid or reset. NULL: none; else g_ptr_array_unref. */
GPtrArray *tripwires_find_tripped(void);
void tripwires_reset(void);
/* The paths that exist, but could get no wire, such as those in /tmp. NULL: none. */
const GPtrArray *tripwires_unwatched(void);
