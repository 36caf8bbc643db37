/* SPDX-License-Identifier: Apache-2.0 */
/*
 * change.h - the event by which the layers of a mount announce changes to each other.
 *
 * A mount has one bus (cache_changes). Any layer may publish or subscribe, so a lower layer can
 * reach a higher one without calling it. Publishing takes no lock and allocates nothing: it calls
 * the subscribers on the publisher's thread, and the change goes ahead when they have returned.
 *
 *   kind         published by                                        locks held
 *   INODE, NAME  local: the writing thread, before it sends the      none (*)
 *                transaction, or before a buffered write returns
 *                remote: the thread that listens to the group,       none
 *                before it acknowledges the recall
 *   LOCKS        that thread, or a writer whose compare has failed   none (*)
 *   LEASE        that thread                                         none
 *   DATA         the writing thread                                  none
 *   COMMITTED    the writing thread                                  none (*)
 *   OBSERVED     any thread that has read the inode                  vnode.lock
 *   ROLLED_BACK  the thread that loses data, or ends a mark          vnode.lock
 *   RECALL       the thread that listens to the group                none
 *   LOST         the thread that sends the write-back log            none
 *
 * (*) The thread may own the file's flush slot, which is not a mutex. For a logged change it holds the
 * order of the log (fs/writeback), so a subscriber runs no transaction.
 *
 * When INODE, NAME or LOCKS is published, the mount's cache already treats the value as invalid. So a
 * subscriber that hands out copies only of valid values sees the event after the last such copy.
 *
 * A subscriber never waits for the cluster, for a request of the kernel or for a lock that is held
 * across either: the next lease, and with it every mount's writes, would wait too. It takes leaf locks
 * only, and vnode.lock only for kinds that are published without it. For INODE, NAME, LEASE and DATA
 * it may sleep until a timeout that it has given to the kernel or a guest is over, 0.2 s at most.
 */
#pragma once

#include "cluster/base/defs.h"

enum change_kind {
    /* About to happen: */
    CHANGE_INODE = 1 << 0, /* the attributes of ino change; ino 0: those of any inode may */
    CHANGE_NAME = 1 << 1,  /* the name with this hash in directory ino; 0 in either: any */
    CHANGE_LOCKS = 1 << 2, /* another mount changes the locks of ino */
    CHANGE_LEASE = 1 << 3, /* a lease is renewed, which may have expired meanwhile */
    /* This mount writes to ino, and the data version may not show it, for example if that fails.
     * Published before a write, and after a fallocate. */
    CHANGE_DATA = 1 << 4,
    /* Has happened to the data of ino: */
    CHANGE_COMMITTED = 1 << 5,   /* a transaction of this mount raised old_version to version */
    CHANGE_OBSERVED = 1 << 6,    /* a newer version was read, whichever mount has made it */
    CHANGE_ROLLED_BACK = 1 << 7, /* what this mount wrote is lost, so all pages are stale */
    /* Write-back: */
    CHANGE_RECALL = 1 << 8, /* write delegations must be returned; the cache is invalidated next */
    CHANGE_LOST = 1 << 9,   /* logged changes of ino will never reach the cluster */
};

struct change {
    enum change_kind kind;
    bool local;       /* INODE, NAME: made by this mount */
    bool shrunk;      /* OBSERVED: the file is shorter than in the version seen before */
    bool whole_group; /* RECALL: all delegations in group gid; else that of `shard`, for ino */
    uint16_t shard;
    uint32_t gid;
    uint64_t ino;
    uint64_t hash;                 /* NAME */
    uint64_t old_version, version; /* data versions */
};

typedef void change_fn(void *ctx, const struct change *change);

#define CHANGE_SUBSCRIBERS_MAX 6

/* Ready when zeroed. */
struct change_bus {
    struct change_subscriber {
        _Atomic unsigned kinds; /* 0: the slot is free */
        _Atomic unsigned calls; /* in progress */
        change_fn *fn;
        void *ctx;
    } subscribers[CHANGE_SUBSCRIBERS_MAX];
};

/* For start-up and shutdown, one thread at a time; other threads may be publishing.
 * kinds: a set of enum change_kind. */
void change_subscribe(struct change_bus *bus, unsigned kinds, change_fn *fn, void *ctx);
/* When it returns, no call of fn with ctx is in progress. Does nothing if there is no such subscriber. */
void change_unsubscribe(struct change_bus *bus, change_fn *fn, const void *ctx);

/* Any thread. */
void change_publish(struct change_bus *bus, struct change change);
