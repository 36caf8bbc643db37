/* SPDX-License-Identifier: Apache-2.0 */
/*
 * relay_files.h - the files that are open on a guest's mount, and their pages in the kernel.
 *
 * sendfile(2), splice(2) and mappings use the page cache without asking whether it is current, and nobody tells a guest
 * of changes. So while a file that was read into the page cache is open, a thread asks the node twice a second whether
 * it has changed, and then has the kernel drop its pages.
 *
 * Any thread.
 */
#pragma once

#include "fs/fuse/relay_node.h"

struct relay_files;
struct fuse_session;

/* Starts the thread. Both are borrowed. */
NODISCARD int relay_files_create(struct relay_nodes *nodes, struct fuse_session *session,
                                 struct relay_files **ret);
/* After guard_takes_over. NULL is fine. */
void relay_files_destroy(struct relay_files *f);

/* Before the kernel gets an answer that opens this file; at RELEASE; before a READ into the page cache. */
void relay_files_opened(struct relay_files *f, uint64_t ino);
void relay_files_closed(struct relay_files *f, uint64_t ino);
void relay_files_cached(struct relay_files *f, uint64_t ino);
bool relay_files_is_open(struct relay_files *f, uint64_t ino);
