/* SPDX-License-Identifier: Apache-2.0 */
/*
 * lock.h - flock and fcntl locks across mounts. This layer implements volume_getlk and volume_setlk
 * of volume.h. Any thread may call it.
 */
#pragma once

#include "fs/lock/debt.h"
#include "fs/lock/owners.h"
#include "fs/lock/range.h"

struct vnode;

/* --- lock.c --- */
/* From now on, the thread clears *attempts while it waits for another owner, and sets it afterwards. NULL ends that. */
void locks_thread_report(_Atomic bool *attempts);

/* --- lockers.c --- */
/* With vnode.lock held: whether an owner holds or requests a lock; whether one was told that it holds one. */
bool vnode_has_lockers(const struct vnode *vn);
bool vnode_holds_locks(const struct vnode *vn);
/* With vnode.lock held, when the session has ended: forgets the lock owners of a file. Returns how
 * many references to the vnode they held; the caller drops them. */
unsigned vnode_forget_lockers(struct vnode *vn);
void lockers_restore(struct volume *v); /* takes over those in volume.saved */

/* --- lock_recovery.c --- */
/* Moves the locks on a suspended file from these sessions (uint64_t; NULL: none) to `to`. 0: its owners have all
 * that they were granted; -ENOLCK: they have none; or an error of the cluster. It may be repeated.
 * If a debt is no longer guarded, its files are appended to ret_unguarded (fs_ino), and their buffers must not be stored.
 * It is -ENOLCK too if that debt has a change that is still running. *ret_owes_pages: that debt may also have dirty pages
 * of this file, which must be refused. */
NODISCARD int locks_take_over(struct vnode *vn, const GArray *from, uint64_t to,
                              GArray *ret_unguarded, bool *ret_owes_pages);

/* --- lock_delegation.c --- */
NODISCARD int delegations_start(struct volume *v); /* -EAGAIN */
void delegations_stop(struct volume *v); /* what cannot be returned ends with the session */

/* Pays the debts of delegations. Any thread calls it, without a mutex of the volume. */
struct lock_debtor {
    int (*pay)(void *ctx, fs_ino locked, const struct lock_debt *debt); /* 0 or -EINTR */
    /* Appends the files that have unstored writes of the debt (fs_ino). False: it also has a change that is still
     * running, or in doubt. It sends no request to the cluster. */
    bool (*list_files)(void *ctx, const struct lock_debt *debt, GArray *ret);
    bool (*prove_clean)(fs_ino locked); /* true: the kernel has no owed page that is dirty */
    void *ctx;                          /* outlives the volume */
    /* Around a wait for another thread's payment of pages, which needs the mount's workers. It may be NULL. */
    void (*park)(bool on);
};
/* Once, before locks_defer. The delegations of an earlier process are kept until then, since they may owe pages. */
void locks_set_debtor(struct volume *v, struct lock_debtor debtor);
/* Before an unlock: leaves its debt to the delegation of the file's locks, which pays before another mount gets one.
 * may_take: it takes a delegation if no other mount has or awaits a lock. False: the caller must pay. */
bool locks_defer(struct volume *v, fs_ino ino, const struct lock_debt *debt, bool may_take);
struct lock_debt locks_deferred(struct volume *v, fs_ino ino); /* what is left to it so far */
/* Before volume_buffer_page: the file's buffer then counts among the pages of a debt. */
void locks_note_buffered_page(struct volume *v, fs_ino ino);
/* With vnode.lock held. A debt counts as a lock when the session ends. */
bool vnode_has_debt(const struct vnode *vn);

/* --- waiting.c --- */
struct lock_waits *waiting_create(void);
void waiting_stop(
    struct lock_waits *w); /* other mounts strike the waiters that are not withdrawn yet */
void waiting_destroy(struct lock_waits *w);

/* --- lock_list.c --- */
struct lock_listed {
    fs_ino ino;
    struct range is;
    bool waits;
};

/* Appends all locks of all files (struct lock_listed), sorted by inode, for status output. It includes
 * the void locks of sessions that have ended. Of a file that is delegated to another mount it lists
 * only the delegation, and of waiting processes only those on this mount. *ret_missing: some groups
 * did not answer within the thread's timeout (volume_thread_patience). */
NODISCARD int volume_list_locks(struct volume *v, GArray *ret, bool *ret_missing);
