/* SPDX-License-Identifier: Apache-2.0 */
/*
 * owners.h - the lock owners of one kernel, so that their locks end with their open files.
 *
 * FLUSH names the closing process, whose fcntl locks are released. But the owner of an F_OFD_SETLK
 * is the open file itself, under an id that RELEASE does not carry. So each owner is recorded with
 * the handle that it used last: the next open file may get the same id before RELEASE arrives.
 *
 * A handle is any number but 0. Any thread; the table's lock is a leaf.
 */
#pragma once

#include "fs/lock/lost_lock.h"
#include "fs/volume.h"

struct lock_owners *lock_owners_create(struct volume *borrowed, unsigned max);
/* Before any other call: takes over the owners in `saved`, and keeps them there from now on. */
void lock_owners_restore(struct lock_owners *o, struct saved *saved);
void lock_owners_destroy(struct lock_owners *o); /* releases no lock; NULL is fine */

/* Before an owner locks. Handle 0: it has released all locks of the file. False: `max` is reached. */
bool lock_owners_set(struct lock_owners *o, fs_ino ino, const struct volume_lock *lock,
                     uint64_t handle);
bool lock_owners_has(struct lock_owners *o, fs_ino ino, uint64_t owner);
bool lock_owners_has_handle(struct lock_owners *o, uint64_t handle);
/* FLUSH is about to be answered: close(2) returns, and RELEASE comes soon or never. */
void lock_owners_flushed(struct lock_owners *o, uint64_t handle);
/* RELEASE: calls `unlock` for each owner of the handle, or with handle 0 for all. If that fails,
 * the owner of a handle is kept for a call with 0. */
typedef int lock_owners_unlock_fn(void *ctx, fs_ino ino, const struct volume_lock *lock);
void lock_owners_release(struct lock_owners *o, uint64_t handle, lock_owners_unlock_fn *unlock,
                         void *ctx);

bool lock_owners_is_empty(struct lock_owners *o);
/* Appends a struct lost_lock, without `is_read_only`, for each owner that has asked for a write lock on a file that is lost
 * or suspended. The list is complete for a session that the volume had before the call. A file that never had a name does
 * not count. */
void lock_owners_list_lost(struct lock_owners *o, GArray *ret);
/* True only if that would repeat its last result. It takes constant time. Calls of these two must not overlap. */
bool lock_owners_lost_are_unchanged(struct lock_owners *o);

/* volume_getlk and volume_setlk. close(2) returns before RELEASE arrives, so a conflicting lock may
 * belong to a closed file, and FLUSH does not say whether it was the last descriptor. So these wait
 * up to half a second while an open file with locks may be closing. */
NODISCARD int lock_owners_getlk(struct lock_owners *o, fs_ino ino, struct volume_lock *lock);
NODISCARD int lock_owners_setlk(struct lock_owners *o, fs_ino ino, const struct volume_lock *lock,
                                bool wait);
void lock_owners_stop_waiting(struct lock_owners *o); /* for RELEASE, now and later */
