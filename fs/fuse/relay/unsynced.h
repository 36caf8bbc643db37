/* SPDX-License-Identifier: Apache-2.0 */
/*
 * unsynced.h - lets fsync(2) report the buffered writes that a guest's node has taken with it.
 *
 * A node reports its own losses to the next fsync of the file, through whichever descriptor. Its successor knows
 * nothing of them, and the fsync of another guest uses up the report. So the mount tracks the open files that have
 * unflushed writes, until a FLUSH tells their outcome. If they are lost, or the node no longer has such a file open,
 * the next fsync of that inode fails, once. The old node may have stored the data all the same.
 *
 * Any thread.
 */
#pragma once

#include "fs/fuse/relay/failover.h"

struct relay_unsynced;

/* Both are borrowed; saved: as for relay_create. */
struct relay_unsynced *relay_unsynced_create(struct relay_nodes *nodes, struct saved *saved);
void relay_unsynced_destroy(struct relay_unsynced *u);

/* relay_nodes_ask, for each request of the kernel. -ERR_IO also if it is an FSYNC that reports a loss. */
NODISCARD int relay_unsynced_ask(struct relay_unsynced *u, struct relay_ask *a, struct buf **ret,
                                 struct bytes *ret_answer);
