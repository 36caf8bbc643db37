/* SPDX-License-Identifier: Apache-2.0 */
/*
 * dirty_pages.h - makes the kernel write back what programs have changed through mappings of a locked file.
 *
 * No request shows that a file is mapped, or that a page is dirty. So the end of a write lock *owes* the pages of
 * every file that could have dirty ones, and they are written back before the lock leaves the mount.
 *
 * Only an explicit unlock owes them. Linux writes a file's pages back before each FLUSH, and a RELEASE follows a FLUSH
 * or the end of a mapping. A RELEASE must not wait for new WRITEs either: both count against max_background.
 *
 * One instance serves the process, of either kind of mount. Any thread. Requests name inodes, not node IDs.
 */
#pragma once

#include <glib.h>
#include <stdint.h>
#include "cluster/base/defs.h"

struct fuse_in_header;
struct fuse_session;

/* False only if the file has no dirty page: it has none in the kernel, or no handle allows a writable mapping. */
typedef bool dirty_pages_possible_fn(void *mount, uint64_t ino);

/* Before the first request, and after the last. All are borrowed meanwhile. opens_keep_pages: the mount answers an OPEN
 * for which dirty_pages_is_own_thread with FOPEN_KEEP_CACHE. */
void dirty_pages_attach(struct fuse_session *session, dirty_pages_possible_fn *are_possible,
                        void *mount, bool opens_keep_pages);
void dirty_pages_detach(void);
bool dirty_pages_is_own_thread(uint32_t thread); /* it only writes a file back */

/* A request of the kernel, on its worker's stack. The fields are private. */
struct dirty_pages_request {
    GList link; /* data is NULL unless it is the WRITE of a mapping */
    uint64_t ino, serial;
    bool releases;
};
/* Before each request is served. False: it was this module's own, and is answered. */
NODISCARD bool dirty_pages_begin(struct dirty_pages_request *r, const struct fuse_in_header *h);
void dirty_pages_end(struct dirty_pages_request *r); /* otherwise, after the reply */

/* The thread ends a write lock on the file. False: that owes nothing. It sends no request, and does not wait. */
bool dirty_pages_owe(uint64_t ino, uint32_t thread);
/* The same for a file that an earlier process had open with O_RDWR. It may be called before dirty_pages_attach. */
void dirty_pages_inherit(uint64_t ino);
bool dirty_pages_are_owed(uint64_t ino);

/* Writes back the file's pages if they are owed, and returns when their WRITEs are answered. Some may then be in the
 * file's buffer, so flush that next. It waits for other workers, so hold no lock that a request needs.
 * is_cancelled may be NULL. caller: the request of the unlock, or NULL if that has returned. 0; -EINTR; -ENOTCONN: the
 * mount is ending. After dirty_pages_detach it is 0, because no page can arrive any more. */
NODISCARD int dirty_pages_write_back(uint64_t ino, bool (*is_cancelled)(void *caller),
                                     void *caller);
/* For the recovery of a session, during which no WRITE is answered: whether the file has no owed page that is dirty.
 * It tries to write them back, and gives up at the first WRITE, or after a few seconds. */
bool dirty_pages_prove_clean(uint64_t ino);

/* Whether the WRITE of a mapped page may be answered once it is buffered, because a flush will follow. */
bool dirty_pages_may_buffer(uint64_t ino);
