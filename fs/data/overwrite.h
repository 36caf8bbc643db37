/* SPDX-License-Identifier: Apache-2.0 */
/*
 * overwrite.h - stores new contents in the space of old ones, on a full disk.
 *
 * A full node accepts a transaction that writes no more than it replaces (cluster/node/replica/space.h).
 * So the steps that can fail with ENOSPC come first, and leave the old contents intact:
 *
 *   1. Old blocks that are shorter than the new ones, or absent, are extended with zeros. Those that a
 *      clone or snapshot shares would free nothing, so they are copied.
 *   2. One transaction replaces the first blocks, which for a small file are all of them.
 *   3. The other blocks are replaced, which needs no additional space.
 *
 * It works on the holder of a rollback (rollback.h), which no other mount reads or writes.
 */
#pragma once

#include "fs/data/buffer.h"
#include "fs/schema/schema.h"

#define OVERWRITE_BYTES MIB(12)
#define OVERWRITE_SMALL                                                                            \
    KIB(12) /* always fits: a full node lets a transaction that deletes write a little */

/* Whether b ends within OVERWRITE_BYTES. */
bool overwrite_fits(const struct buffer *b);
/* Whether new contents are sure to fit into the space that the inode with the row n has in [off, end). Not if it
 * has a hole there, or a shared block that cannot be copied. Its contents and its row stay as they are. */
bool overwrite_reserve(struct volume *v, const struct inode *n, uint64_t off, uint64_t end);
/* Replaces the contents of the inode whose row is *n with b, whose gaps are zeros. Blocks past the new
 * end stay. 0, and *n is the new row; or an errno, and *n is untouched: the stored data version then
 * differs from n's if any of the old contents were overwritten. */
NODISCARD int overwrite_contents(struct volume *v, struct inode *n, const struct buffer *b);
