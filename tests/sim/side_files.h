/* SPDX-License-Identifier: Apache-2.0 */
/*
 * side_files.h - runs in which large entries are written once (cluster/node/replica/write_once.h).
 *
 * The log is on disk.h and the stores are on files_mem.h. So each side file has a *twin* on the latter,
 * under the same name, which the stores link. A twin has only what is durable: a store that takes a page
 * too early finds it bad.
 */
#pragma once

#include "tests/sim/inode.h"

void side_files_draw(struct sim *s);        /* adapts the profile, which is complete otherwise */
void side_files_count(struct sim_node *sn); /* after each call of node code */

void side_twin_create(struct sim_node *sn, const char *path,
                      struct inode *i);      /* if it is a side file */
void side_twins_rename(struct sim_node *sn); /* to the names that the disk has now */
bool side_twin_is_linked(struct sim_node *sn, const char *path);
/* The log has read `p` from a side file. Gives it the bad pages of the twin: other bytes, or -ERR_IO. */
int side_twin_spoil(struct sim_node *sn, const struct inode *i, void *p, size_t n, uint64_t off);
