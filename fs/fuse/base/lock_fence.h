/* SPDX-License-Identifier: Apache-2.0 */
/*
 * lock_fence.h - stops the changes of all processes that work under a write lock which the mount has lost.
 *
 * A lock on one file may guard others: SQLite would empty or remove a journal that is its rival's by now. So these
 * processes are *fenced*:
 *
 *   - A *holder* has the lost file open, or has taken the lock. It is fenced until it closes the file. A descriptor
 *     that is only for reading does not count if the lock was taken through one for writing. A locker that has left
 *     its descriptor to another process is fenced until that one closes it, and has no dependants.
 *   - A *dependant* descends from a holder, and does not run on a terminal other than the holder's. It is fenced until
 *     it exits, or until it or that holder gets a write lock on the file again.
 *
 * A holder that meets an error usually exits, and its children then no longer show where they came from. So all
 * dependants are looked for before anybody gets EIO, and before a holder's close returns. They are in the saved state.
 * A process that /proc hides is fenced only if it has taken the lock.
 *
 * /proc is read only after a loss. Any thread; call with no lock that lock_fence_ops.list takes. Errors are errnos.
 */
#pragma once

#include <errno.h>
#include <fcntl.h>
#include <linux/fuse.h>
#include <signal.h>
#include "fs/lock/lost_lock.h"
#include "fs/saved/records.h"

struct lock_fence_ops {
    /* Appends a struct lost_lock for each lock that is lost or in doubt, until its handle is released. */
    void (*list)(void *mount, GArray *ret);
    /* Returns once the file is no longer in doubt; with `ino` 0 after a moment. 0 or -EINTR. */
    int (*wait)(void *mount, void *request, uint64_t ino);
};

/* All are borrowed; saved may be NULL. kind: that of its records (struct saved_dependant). */
struct lock_fence *lock_fence_create(const struct lock_fence_ops *ops, void *mount,
                                     struct saved *saved, enum saved_kind kind);
/* Optional, before the first request. is_unchanged is true only if ops->list would repeat its last result. */
void lock_fence_reuse_list(struct lock_fence *f, bool (*is_unchanged)(void *mount));
void lock_fence_destroy(struct lock_fence *f); /* NULL is fine */
/* While it is, and the mount has no lost lock, the calls below may be left out. It takes no lock. */
bool lock_fence_is_idle(const struct lock_fence *f);

/* Whether a fence stops such a request. in: its arguments, aligned, here and below. */
bool lock_fence_covers(uint32_t opcode, const void *in);
/* For a request that is covered, and whose `nodeid` is an inode number. -EIO: its caller is fenced, and it is no append
 * to that caller's standard error. It waits while a lock that would fence the caller is in doubt (-EINTR). */
NODISCARD int lock_fence_check(struct lock_fence *f, const struct fuse_in_header *h, const void *in,
                               void *request);
/* Before the reply to any request; error: its positive errno, or 0. For a FLUSH, also before it releases locks. */
void lock_fence_observe(struct lock_fence *f, const struct fuse_in_header *h, const void *in,
                        int error);

/* Signal 0 is not sent, and works where /proc hides the process. All callers outside the mount's PID namespace have
 * the number 0, and count as one process. */
static inline bool thread_is_of_process(uint32_t thread, uint32_t process)
{
    return thread == process || tgkill((pid_t)process, (pid_t)thread, 0) == 0 || errno == EPERM;
}
