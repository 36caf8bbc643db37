/* SPDX-License-Identifier: Apache-2.0 */
/*
 * held_locks.h - since when each lock of a mount has been held, as the kernel's requests show it.
 *
 * It may take a lock for larger or older than it is, never the reverse. Requests name inodes, not node IDs. Times are
 * of clock_mono_ns. Not thread safe.
 */
#pragma once

#include <fcntl.h>
#include <glib.h>
#include <linux/fuse.h>

static inline bool request_is_setlk(const struct fuse_in_header *h)
{
    return h->opcode == FUSE_SETLK || h->opcode == FUSE_SETLKW;
}

/* Of such a request. */
static inline const struct fuse_lk_in *request_lock(const struct fuse_in_header *h)
{
    return (const void *)(h + 1);
}

static inline bool request_takes_lock(const struct fuse_in_header *h)
{
    return request_is_setlk(h) && request_lock(h)->lk.type != F_UNLCK;
}

/* Of a SETLK, FLUSH or RELEASE: it is not about the lock of an open file, as far as one can tell. */
static inline bool request_is_of_fcntl(const struct fuse_in_header *h)
{
    return request_is_setlk(h) ? !(request_lock(h)->lk_flags & FUSE_LK_FLOCK)
                               : h->opcode == FUSE_FLUSH;
}

/* Of a SETLK, FLUSH, RELEASE or WRITE, whose arguments all begin with it. */
static inline uint64_t request_handle(const struct fuse_in_header *h)
{
    return *(const uint64_t *)(const void *)(h + 1);
}

/* Whether two SETLKs or FLUSHes are about the locks of one owner on one file. */
bool requests_share_owner(const struct fuse_in_header *a, const struct fuse_in_header *b);

struct held_locks {
    GHashTable *files; /* inode -> GArray of its locks, never empty */
};
void held_locks_init(struct held_locks *all);
void held_locks_finish(struct held_locks *all);
bool held_locks_exist(const struct held_locks *all);

void held_locks_add(struct held_locks *all, const struct fuse_in_header *granted);
/* Locks of unknown owners. They count for every owner until the handle's RELEASE. */
void held_locks_add_unknown(struct held_locks *all, uint64_t ino, uint64_t handle);

/* Whether a lock request would conflict with its owner's locks, if they were another's. */
bool held_locks_conflict(const struct held_locks *all, const struct fuse_in_header *h);

/* When the oldest lock was granted that a SETLK, FLUSH or RELEASE releases or downgrades; UINT64_MAX: there is none. */
uint64_t held_locks_since(const struct held_locks *all, const struct fuse_in_header *h);
/* The same of the locks that end with the RELEASE of a FLUSH's handle. */
uint64_t held_locks_since_of_handle(const struct held_locks *all, const struct fuse_in_header *h);
/* The same of all locks on a file. *ret_handle: of that lock. */
uint64_t held_locks_oldest(const struct held_locks *all, uint64_t ino, uint64_t *ret_handle);
/* Whether a request is for one of the brief locks that SQLite takes on the file NAME-shm in WAL mode, by an owner that
 * has SQLite's lasting lock on that file. */
bool held_locks_is_sqlite_wal(const struct held_locks *all, const struct fuse_in_header *h);
/* Whether a SETLK may be about a lock that guards mapped pages of its file. Of SQLite's only the read lock that begins a
 * transaction is: it reads a database through a mapping but does not change it so, and only one mount can map its NAME-shm. */
bool held_locks_may_guard_pages(const struct held_locks *all, const struct fuse_in_header *h);
/* Whether a SETLK releases or downgrades a write lock of that kind. */
bool held_locks_end_page_guard(const struct held_locks *all, const struct fuse_in_header *h);
/* Removes those that an unlock covers, unless another thread has locked them again after began_ns. */
void held_locks_remove(struct held_locks *all, const struct fuse_in_header *h, uint64_t began_ns);
