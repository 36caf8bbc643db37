/* SPDX-License-Identifier: Apache-2.0 */
/* path_inodes.h - follows a path without a volume. It only reads, and checks no permissions. Any thread.
 * Errors are the codes of err.h. */
#pragma once

#include "cluster/client/client.h"

/* Appends the inode numbers (le64) of the root and of each component of a canonical path, for as long as these are
 * directories. After an error of the client, `ret` has those that were found. timeout_ms is for each read. */
NODISCARD int path_inodes(struct client *c, const char *path, unsigned timeout_ms, struct enc *ret);
