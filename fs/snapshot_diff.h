/* SPDX-License-Identifier: Apache-2.0 */
/*
 * snapshot_diff.h - the paths that differ between two snapshots.
 *
 * The store lists the inodes that were written between the two. One walk of the names finds their paths. It lists
 * only changed directories twice, and reads no file contents. Any thread.
 */
#pragma once

#include "fs/volume.h"

enum diff_kind {
    DIFF_ADDED = '+',
    DIFF_REMOVED = '-',
    DIFF_MODIFIED = 'M',   /* a file in any way; a directory in its owner, group, mode or ACL */
    DIFF_UNREADABLE = '?', /* a directory whose contents `who` may not see */
};

/* path is relative to the directory, which is "./". That of a directory ends with a slash. An error ends the diff. */
typedef int diff_fn(void *arg, enum diff_kind kind, const char *path);

/* Compares the tree below `dir` in snapshot `from` with that in `to`; either may be the older one. Paths come
 * depth first, by name. A snapshot that lacks the directory counts as empty. -ESTALE: one was removed. */
NODISCARD int snapshot_diff(struct volume *live, fs_ino dir, uint64_t from, uint64_t to,
                            const struct volume_caller *who, diff_fn *each, void *arg);
