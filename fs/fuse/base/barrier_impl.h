/* SPDX-License-Identifier: Apache-2.0 */
/* barrier_impl.h - what the two files behind unlock_barrier.h share. Functions need the barrier's mutex. */
#pragma once

#include <pthread.h>
#include "cluster/base/task_pool.h"
#include "fs/fuse/base/held_locks.h"
#include "fs/fuse/base/lock_names.h"
#include "fs/fuse/base/unlock_barrier.h"
#include "fs/fuse/base/writers.h"

#define LOOKUPS 1024 /* slots by the hash of the name; the latest wins */

/* A LOOKUP that has found a file with locks or a debt. A removal names no inode, but Linux looks its file up right before. */
struct locked_lookup {
    guint name; /* as of request_name_hash */
    uint64_t ino;
};

struct unlock_barrier {
    const struct barrier_ops *ops;
    void *mount;
    _Atomic bool has_locks;    /* `held` is not empty */
    _Atomic bool has_deferred; /* some debt, at any time */
    struct task_pool *flushes; /* by inode */

    pthread_mutex_t lock; /* guards what follows */
    pthread_cond_t ended; /* a request in `running` has */
    struct held_locks held;
    struct lock_names names;
    struct locked_lookup lookups[LOOKUPS];
    struct writers writers;
    unsigned prune_at; /* so many writers */
    /* struct barrier_request. While the mount has locks: changes, WRITEs of mappings, and FLUSHes that unlock. */
    GQueue running;
    GQueue sweep_waiters;   /* struct sweep_waiter, the oldest first */
    uint64_t next_sweep_ns; /* while one runs: when another may begin all the same; else 0 */
    pthread_cond_t swept;
    unsigned teardown_waiters;
};

static inline bool request_writes_pages(const struct fuse_in_header *h)
{
    const struct fuse_write_in *in = (const void *)(h + 1);

    return h->opcode == FUSE_WRITE && (in->write_flags & FUSE_WRITE_CACHE);
}

/* --- barrier_debts.c: those that return a result may release the mutex, and fail with -EINTR --- */

/* Pays the debt of an unlock, or defers it; and pays that of a removal. */
NODISCARD int debts_settle(const struct barrier_request *unlock, void *caller,
                           const struct lock_debt *debt);
NODISCARD int debts_pay(const struct barrier_request *removal, void *caller,
                        const struct lock_debt *debt, uint64_t locked_ino);
/* writers: copies of struct writer. */
NODISCARD int debts_store(struct unlock_barrier *b, void *caller, const GArray *writers);
/* Until a running request ends, or for a moment. */
NODISCARD int debts_pause(struct unlock_barrier *b, void *caller);
/* As barrier_ops.unstored. With 0, the writer has been removed. */
uint64_t debts_unstored(struct unlock_barrier *b, struct writer *w);
