/* SPDX-License-Identifier: Apache-2.0 */
/*
 * side_files.h - runs in which large entries are written once (cluster/node/replica/write_once.h).
 *
 * The log is on disk.h and the stores are on files_mem.h. A side file has the same name and the same
 * inode on both, so the stores can link it, and a bad sector hits them and the log alike. The stores do
 * not see the log's page cache: a store that takes a page before it is durable finds it bad.
 */
#pragma once

#include "tests/sim/inode.h"

void side_files_draw(struct sim *s);        /* adapts the profile, which is complete otherwise */
void side_files_count(struct sim_node *sn); /* after each call of node code */

/* Shows the side files to the stores, under the names that the log's disk has now. */
void side_files_share_names(struct sim_node *sn);
/* Whether `path` is a side file that a store has linked. */
bool side_files_is_linked(struct sim_node *sn, const char *path);
/* The log has read `p` from the cache of a side file. Reads the synced part again from the disk, with
 * any damage. Returns 0 or -ERR_IO. */
int side_files_read_disk(struct sim_node *sn, const struct inode *i, void *p, size_t n,
                         uint64_t off);

/* Returns the side file that the running node's log has in use with this inode, or NULL. */
const struct side_file *side_files_find(struct sim_node *sn, const struct store_file *inode);
/* Whether the running node might need an entry in this file if it crashed now. `inode` may be NULL. */
bool side_files_start_may_need(struct sim_node *sn, const struct store_file *inode);
