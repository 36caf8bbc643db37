/* SPDX-License-Identifier: Apache-2.0 */
/*
 * open_files.h - the files that are open on a guest's mount, and their pages in the kernel.
 *
 * sendfile(2), splice(2) and mappings use the page cache without revalidating it, and a guest gets no change
 * notifications. So while a file is open for reading, a thread polls the node three times a second, and drops
 * the file's pages when somebody else has changed it, or when its mark begins or ends. A lock asks at once.
 *
 * A drop also removes the pages that a read(2) into a mapping has pinned, and that data is lost. So the mount's own changes
 * cause none, unless they fail or the kernel is older than Linux 6.6, where a write(2) can leave stale pages.
 *
 * Any thread.
 * Errors are the codes of err.h.
 */
#pragma once

#include "fs/fuse/kcache/kcache.h"
#include "fs/fuse/relay/failover.h"
#include "fs/fuse/relay/page_order.h"

struct relay_files;
struct fuse_in_header;
struct fuse_session;
struct marks;

/* Starts the thread. All are borrowed; saved: as for relay_create. */
NODISCARD int relay_files_create(struct relay_nodes *nodes, struct fuse_session *session,
                                 struct marks *marks, struct saved *saved,
                                 struct relay_files **ret);
/* After inval_process_take_over. NULL is fine. */
void relay_files_destroy(struct relay_files *f);

/* Before the kernel gets an answer that opens this file; at RELEASE. stamp: that of the answer, or 0. */
void relay_files_opened(struct relay_files *f, uint64_t ino, int access_mode, uint32_t stamp);
void relay_files_closed(struct relay_files *f, uint64_t ino);
bool relay_files_is_open(struct relay_files *f, uint64_t ino);
dirty_pages_possible_fn relay_files_may_be_dirty;

/* After relay_files_opened: whether the open is to leave the file's pages. It asks the node if they may be pinned. */
bool relay_files_keeps_pages(struct relay_files *f, uint64_t ino, struct client_cancel *cancel);
/* Before the kernel learns that a lock is granted: drops the file's pages if it has changed. It may wait
 * for the node and for other workers. A file without pages in the kernel costs nothing. */
void relay_files_locked(struct relay_files *f, uint64_t ino, struct client_cancel *cancel);

/* A request in progress; the fields are private. */
struct relay_io {
    uint64_t began_ns;
    struct eof_page *eof;
    struct eof_io range;
    bool writes, leaves_doubt;
    struct page_turn turn;
};
/* Call these before any request goes to the node, and before the kernel gets the answer, which is empty if
 * none came. The first acts and returns like page_order_begin, and the second follows in any case. That may wait for
 * pages to be dropped (page_order.h, fs/fuse/kcache/eof_page.h). is_direct: all files bypass the page cache. */
NODISCARD int relay_files_io_begin(struct relay_files *f, struct relay_io *io,
                                   struct fuse_in_header *h, bool is_direct,
                                   const struct client_cancel *cancel);
void relay_files_io_end(struct relay_files *f, struct relay_io *io, const struct fuse_in_header *h,
                        struct bytes answer);

/* Before a READ into the page cache. The caller ends it as kcache.h says. */
struct read_order *relay_files_read_begin(struct relay_files *f, uint64_t ino);
/* Asks the node. False if it does not say. */
bool relay_files_is_behind_end(struct relay_files *f, uint64_t ino, uint64_t offset,
                               struct client_cancel *cancel);
