/* SPDX-License-Identifier: Apache-2.0 */
/*
 * lock_delegation.h - lets this mount grant a file's locks without requests to the cluster.
 *
 * A mount that has been the only one to lock a file for a while records in the file's lock row that
 * the locks are delegated to its session (range.h). It then keeps the list in memory. Another mount
 * that wants a lock marks the row to recall the list, and waits until it is written back. The
 * delegation is returned
 *
 * - when the row is about to change, because another mount recalls it;
 * - when a process here must wait for a lock, since lock.c waits only on the row;
 * - when nothing has been locked or unlocked for a second.
 *
 * An unlock may leave it a debt (debt.h), which is paid before the list is written back.
 *
 * Two mounts never grant conflicting locks: while the row names a live session, no other mount
 * writes a lock there. The session may end without this mount noticing. So it uses the list only
 * while the cluster's promise to recall the row holds (cache.h), and returns it otherwise.
 */
#pragma once

#include "fs/data/data.h"
#include "fs/lock/lock.h"
#include "fs/lock/lock_row.h"

/* What this layer knows of one vnode; guarded by vnode.lock. Owners and the delegation hold references
 * on the vnode, so both pointers are NULL when it is freed. */
struct vnode_locks {
    GArray *lockers; /* struct locker: owners that may hold locks through this volume; or NULL */
    uint64_t marks;  /* the last mark that one of them got */
    int alone;       /* locks and unlocks since another mount had a lock, or anyone waited */
    struct lock_delegation *delegation; /* this mount grants the locks; or NULL */
};

/* With vnode.lock held. Allocates it on first use. */
static inline struct vnode_locks *locks_of(struct vnode *vn)
{
    if (!vn->locks)
        vn->locks = g_new0(struct vnode_locks, 1);
    return vn->locks;
}

/* Appends the locks that processes on this mount wait for (struct lock_listed). */
void locks_waiting(struct volume *v, GArray *ret);

/* 0: *ret is the list of all locks, and vnode.lock is held until lock_delegation_close. 1: the locks are
 * not delegated to this mount. */
NODISCARD int lock_delegation_open(struct vnode *vn, uint64_t session, GArray **ret);
void lock_delegation_save(struct vnode *vn); /* after a change of the list */
void lock_delegation_close(struct vnode *vn);
/* Writes the list back to the row, if it is delegated to this mount. */
NODISCARD int lock_delegation_return(struct vnode *vn);
/* After the row was read. True: the locks were delegated to this mount meanwhile. */
bool lock_delegation_is_here(struct vnode *vn, struct locks *l, uint64_t session);

/* With vnode.lock held. If the row's list says that it is delegated to this ended session of the mount, it becomes
 * the list that the mount has. */
void lock_delegation_resolve(struct vnode *vn, GArray *list, uint64_t session);

/* With vnode.lock held, in a recovery: gives a delegation that has a debt to this session. Returns its list, which the
 * caller changes and saves. The row must follow. */
GArray *lock_delegation_move(struct vnode *vn, uint64_t session);
/* lock_debtor.list_files, for the debt of this file's locks. It includes this file if its pages are unstored.
 * *ret_owes_pages: some may still be in the kernel. */
bool lock_delegation_list_owed(struct vnode *vn, GArray *ret, bool *ret_owes_pages);

/* After the row was read for a lock or unlock: whether to take a delegation with the next write. Never while
 * the row lists waiters. */
bool lock_delegation_pays(struct vnode *vn, const struct locks *l, uint64_t session);
/* locks_write, and delegates them. */
NODISCARD int lock_delegation_take(struct vnode *vn, struct locks *l, uint64_t session);
