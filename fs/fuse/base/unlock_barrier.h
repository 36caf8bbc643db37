/* SPDX-License-Identifier: Apache-2.0 */
/*
 * unlock_barrier.h - holds back an unlock until what was written under the lock is stored.
 *
 * A lock may guard other files than the locked one, and nothing shows which. So the *debt* of an unlock is all that
 * was changed since the grant by
 *
 * - the processes that have opened, closed or unlocked the locked file's descriptor, and their descendants;
 * - processes that write through a descriptor which one of those has opened;
 * - processes that /proc hides;
 * - processes that have had an early reply (interrupt.h), because their closes no longer wait;
 * - processes that are ending together with the one that closes the locked file.
 *
 * flock(1) may hold a lock for its parent, and release it by its exit. So a RELEASE also stores the parent's own writes.
 *
 * The end of a write lock also owes what was changed through mappings of the locked file.
 *
 * While the file's locks are delegated to this mount, the next holder is here too, and sees the buffers. So the debt
 * can wait until the delegation is returned (fs/lock/lock.h).
 *
 * The removal of a locked file pays at once, because other mounts can then lock a new file of that name.
 *
 * The removal of a name that the same process has made may be one as well (lock_names.h). Most such names are no
 * locks, so it owes less: only that process's own writes, and no uploads.
 *
 * Any thread.
 */
#pragma once

#include "cluster/base/defs.h"
#include "fs/fuse/base/interrupt.h"
#include "fs/fuse/base/lineage.h"
#include "fs/lock/debt.h"

struct unlock_barrier;

/* Instead of an inode: the transactions of aborted requests, which the client goes on sending. */
#define BARRIER_TRANSACTIONS 0
/* A file with more unstored bytes may take long to store. */
#define BARRIER_UPLOAD_BYTES MIB(1)

/* On a full disk, a file that is being rewritten stays buffered until it is complete (fs/data/rollback.h). */
enum barrier_store {
    STORE_AHEAD, /* such a rewrite may stay buffered */
    STORE_PARTIAL, /* more may follow, so the old contents are kept, and restored if it does not fit */
    STORE_FINAL, /* its writer has ended */
};

/* `caller` is that of barrier_wait, or NULL if no request waits. */
struct barrier_ops {
    /* How many bytes of the file are buffered, at least 1; or 0 if all that was written before written_ns is stored. It
     * sends no request, and runs under the barrier's mutex. */
    uint64_t (*unstored)(void *mount, uint64_t ino, uint64_t written_ns);
    /* Returns when what is buffered now is stored or lost. handle: has written, and may be closed. 0 or -EINTR. */
    int (*store)(void *mount, void *caller, uint64_t ino, uint64_t handle, enum barrier_store how);
    /* Leaves a debt to the delegation of this file's locks; false: there is none. is_large: it is worth taking one.
     * `deferred` returns what that has; it runs under the mutex. Both may be NULL. */
    bool (*defer)(void *mount, uint64_t ino, const struct lock_debt *debt, bool is_large);
    struct lock_debt (*deferred)(void *mount, uint64_t ino);
    bool (*is_cancelled)(void *caller);
    /* A SETLK ends a write lock, so the locked file's mapped pages are owed (kcache/dirty_pages.h). Pays or defers
     * them. 0, or an error for the request. It may be NULL. */
    int (*settle_pages)(void *mount, void *caller, const struct fuse_in_header *h);
};

/* ops and mount are borrowed. flush_threads: so many files are stored at once, besides one for each request. */
struct unlock_barrier *barrier_create(const struct barrier_ops *ops, void *mount,
                                      unsigned flush_threads);
/* Waits for the barrier's own threads, and starts no more. Both accept NULL. */
void barrier_stop(struct unlock_barrier *b);
void barrier_destroy(struct unlock_barrier *b);

/* Before the first request after a restart, for each handle that may have locks, and then for each that may have
 * unstored writes. Their processes are unknown, so any unlock of the first kind of file waits for the second. */
void barrier_inherit_locks(struct unlock_barrier *b, uint64_t ino, uint64_t handle);
void barrier_inherit_writes(struct unlock_barrier *b, uint64_t ino, uint64_t handle);

/* A request of the kernel, on its worker's stack. The fields are private. */
struct barrier_request {
    struct unlock_barrier *barrier;
    const struct fuse_in_header *h;
    GList link;        /* data is NULL unless it is listed as running */
    uint64_t began_ns; /* 0: it does not concern the barrier */
    uint32_t process;  /* or NO_PROCESS */
    bool has_locks;    /* the mount had, when it began */
    bool is_abandoned; /* it has had an early reply, or its process is ending */
    bool was_stored;   /* of a WRITE: its file had nothing buffered */
    uint64_t joined;   /* the handle whose writes it counts among; or 0 */
    struct lineage lineage;
};

/* Around each request, before its reply. h is borrowed meanwhile, and names an inode, not a node ID. */
void barrier_begin(struct unlock_barrier *b, struct barrier_request *r,
                   const struct fuse_in_header *h, enum request_kind kind);
void barrier_end(struct barrier_request *r, bool aborted);

/* Before a change of a file's attributes: whether its process has unstored writes to that file. If so, the change
 * counts as another one, and may be buffered with them. */
bool barrier_join_writes(struct barrier_request *r);

/* Before a request takes effect that may release a lock or remove a name; others pass at once. After an error it must
 * do neither. -EINTR: it may be repeated. -EAGAIN, never for an F_UNLCK or RELEASE: the owner's ID still stands for the
 * locks of an ended process. A FLUSH then has nothing to unlock. */
NODISCARD int barrier_wait(struct barrier_request *r, void *caller);
/* Whether a lock that has just been granted may guard mapped pages of its file; before barrier_note_success. */
bool barrier_may_guard_pages(const struct barrier_request *r);
/* Once after a request has succeeded, before its reply: it may have taken a lock, or have made or removed a name. */
void barrier_note_success(const struct barrier_request *r);
/* Instead of that, if the reply names an inode; or if it opens one. */
void barrier_note_entry(const struct barrier_request *r, uint64_t ino);
void barrier_note_open(const struct barrier_request *r, uint64_t ino, uint64_t handle);
/* The kernel has not taken that reply, so no RELEASE will come. */
void barrier_forget_open(struct unlock_barrier *b, uint64_t handle);
/* Before the early reply to a change or a close of this thread. */
void barrier_note_abandoned(struct unlock_barrier *b, uint32_t thread);

/* For a debt that was deferred. 0 or -EINTR. */
NODISCARD int barrier_pay(struct unlock_barrier *b, const struct lock_debt *debt);
/* Appends the inodes (uint64_t) that have unstored writes of it, some more than once. False: it also has a running
 * change, or BARRIER_TRANSACTIONS. */
bool barrier_list_files(struct unlock_barrier *b, const struct lock_debt *debt, GArray *ret);
