/* SPDX-License-Identifier: Apache-2.0 */
/*
 * unlock_barrier.h - holds back an unlock until the changes of ended processes are stored.
 *
 * A living program closes or syncs its files before it unlocks. One that ends cannot: an exit may close the lock's
 * file first, and a killed process does not wait for its requests (interrupt.h). Its data would then overwrite that of
 * the lock's next holder. The lock may also be another process's, as with flock(1), and nothing shows whose. So each
 * unlock waits for what has been changed since its lock was granted, by processes that have ended. It never waits for
 * a living one. Callers that /proc hides count as one process, which ends when it closes a locked file or is aborted.
 *
 * Any thread. A mount without locks records nothing.
 */
#pragma once

#include <glib.h>
#include "cluster/base/defs.h"
#include "fs/fuse/base/interrupt.h"

struct unlock_barrier;

/* Instead of an inode: the transactions of aborted requests, which the client goes on sending. */
#define BARRIER_TRANSACTIONS 0

struct barrier_ops {
    /* Whether nothing of the file is buffered. It sends no request, and runs under the barrier's mutex. */
    bool (*is_stored)(void *mount, uint64_t ino);
    /* Returns when what is buffered now is stored or lost. handle: has written, and may be closed. 0 or -EINTR. */
    int (*store)(void *caller, uint64_t ino, uint64_t handle);
    bool (*is_cancelled)(void *caller);
};

struct unlock_barrier *barrier_create(const struct barrier_ops *ops,
                                      void *mount); /* both are borrowed */
void barrier_destroy(struct unlock_barrier *b);     /* accepts NULL */

/* Before the first request after a restart, for each handle that may have locks, and then for each that may have unstored writes. Their owners
 * and writers are unknown, so any unlock of the first kind of file waits for the second. */
void barrier_inherit_locks(struct unlock_barrier *b, uint64_t ino, uint64_t handle);
void barrier_inherit_writes(struct unlock_barrier *b, uint64_t ino, uint64_t handle);

/* A request of the kernel, on its worker's stack. The fields are private. */
struct barrier_request {
    struct unlock_barrier *barrier;
    const struct fuse_in_header *h;
    GList link;        /* data is NULL unless it is listed as running */
    uint32_t process;  /* of a change, a FLUSH or an open with O_RDWR */
    uint64_t began_ns; /* 0: the mount had no lock */
};

/* Around each request, before its reply. h is borrowed meanwhile, and names an inode, not a node ID. */
void barrier_begin(struct unlock_barrier *b, struct barrier_request *r,
                   const struct fuse_in_header *h, enum request_kind kind);
void barrier_end(struct barrier_request *r, bool aborted);

/* Before a SETLK, SETLKW, FLUSH or RELEASE takes effect; others pass at once. After an error it must change no lock.
 * -EINTR: it may be repeated. -EAGAIN, never for an F_UNLCK or RELEASE: the owner's ID still stands for the locks of an
 * ended process. A FLUSH then has nothing to unlock. */
NODISCARD int barrier_wait(struct barrier_request *r, void *caller);
/* After a request has succeeded, in case it has taken a lock. */
void barrier_note_grant(const struct barrier_request *r);
