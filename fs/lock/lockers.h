/* SPDX-License-Identifier: Apache-2.0 */
/*
 * lockers.h - the owners that may hold locks on a file through this volume. Private to fs/lock.
 *
 * An owner that is none needs no request to unlock. Its threads may ask at the same time, so each
 * request gets a mark, and only that of the latest one lets the owner be forgotten. `r` names the
 * owner. Any thread, without vnode.lock unless a function says otherwise.
 */
#pragma once

#include "fs/lock/lock.h"

/* Before a request for a lock. *ret_held: it may have one already. 0 or -EINTR. */
NODISCARD int lock_begins(struct vnode *vn, const struct range *r, bool *ret_held,
                          uint64_t *ret_mark);
/* After one that may have taken it. Returns its result rc, or -EIO if r's session has ended since. */
NODISCARD int lock_ended(struct vnode *vn, const struct range *r, int rc);
/* Around an unlock. False: it has no lock, and no second call follows. */
bool unlock_begins(struct vnode *vn, const struct range *r, uint64_t *ret_mark);
void unlock_ended(struct vnode *vn, const struct range *r);
/* Before an unlock is sent. If its answer is lost, a recovery must not take the released lock for a lost one. */
void locker_will_hold(struct vnode *vn, const struct range *r, bool some);
void forget_locker(struct vnode *vn, const struct range *r, uint64_t mark);
bool locker_exists(struct vnode *vn, const struct range *r); /* with vnode.lock held */
