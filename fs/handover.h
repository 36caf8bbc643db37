/* SPDX-License-Identifier: Apache-2.0 */
/*
 * handover.h - passes open files and their locks from one volume (the *old* one) to another (the *next* one), so that
 * no other mount gets one of the locks or reclaims one of the files in between. The two may be the same.
 *
 *   1. old:  stores the files' buffers, uses them no more, and waits until no abandoned change may land. Then
 *            volume_file_export and lock_owners_export. It keeps the files open and locked.
 *   2. next: volume_file_import for each handle, then lock_owners_claim for each file with locks.
 *   3. old:  volume_confirm_handover, which must begin after the last call of step 2 has returned.
 *   4. old:  whatever the result, releases the locks (lock_owners_release) and closes the files, as ever. That leaves
 *            the locks alone that have moved.
 *
 * Until step 3 has succeeded, the next volume must neither use the files nor rely on the locks. If it gives up, it
 * releases and closes them as ever. Locks that it had claimed are then lost, so the old one must not rely on them again.
 * The next volume's session must be the same before step 2 and after step 3.
 *
 * All mounts must know these rules, so callers need LEVEL_11. Not for volumes that recover sessions or are read-only.
 * Any thread. Each call that returns an int also fails like any other of volume.h. until_ns is by clock_mono_ns, and
 * ends the waits for other threads and mounts with -ETIMEDOUT; the thread's patience ends those for the cluster.
 */
#pragma once

#include "fs/volume.h"

struct lock_owners; /* fs/lock/owners.h */
struct range;       /* fs/lock/range.h */

/* --- file/file.c --- */

/* What only the volume knows of an open file. Nodes send these bits to each other. */
enum {
    FILE_UNNAMED = 1,      /* it was made without a name, and may get its first link */
    FILE_NEVER_LINKED = 2, /* and none was sent yet */
};
uint32_t volume_file_export(const struct volume_file *f);
/* volume_file_open without O_TRUNC, which also opens a file without links. Call it only for a file that the old volume
 * has reported as open. volume_ref works from then on. -ESTALE: it is gone or being reclaimed, or this volume has lost it. */
NODISCARD int volume_file_import(struct volume *v, fs_ino ino, int flags, uint32_t exported,
                                 struct volume_file **ret);

/* --- lock/owners.c, lock/lock_claim.c --- */

struct moving_owner {
    uint64_t old_name, new_name; /* as volume_lock.owner; the next volume chooses the second */
    uint64_t handle;             /* as in lock_owners_set; never 0 */
    bool flock;
};
/* Appends a struct moving_owner, without new_name, for each owner of the file whose handle is still open. */
void lock_owners_export(struct lock_owners *o, fs_ino ino, GArray *ret);

/* Writes the file's locks back if this volume has them in memory, which saves its claim a recall. Errors do not matter. */
void locks_prepare_handover(struct volume *v, fs_ino ino);
/* Forgets an owner whose locks a claim has taken. Its release would find nothing, but cost a write. */
void lock_owners_disown(struct lock_owners *o, fs_ino ino, uint64_t old_name, bool flock);

struct lock_claim {
    fs_ino ino;       /* it is open on this volume */
    uint64_t session; /* of the old volume, under which the locks were granted */
    /* The new names must be in use nowhere on this volume, not even as old names. */
    const struct moving_owner *owners;
    size_t n_owners;
    /* The locks that programs rely on, with the old names. Their `session` and `pid` are ignored. */
    const struct range *held;
    size_t n_held;
    uint64_t until_ns;
};
/* Gives all locks of these owners to this volume and the new names, in one step, and records the owners as a grant does.
 * -ENOLCK: some of `held` are lost, or `o` is full. -EINVAL: a name occurs twice, or a handle is 0.
 * After any error the locks may have moved, or may still. The owners stay recorded, so release their handles
 * (lock_owners_release), which settles that; or repeat the call. */
NODISCARD int lock_owners_claim(struct lock_owners *o, const struct lock_claim *claim);

/* --- orphan/reclaim.c --- */

/* Tells every mount that is asking about unlinked files which ones are open here, and then checks that `session` is
 * alive. The files must have been open under it, and not lost. 0: none of them is being reclaimed, and none will be while
 * the next volume has it open. -EIO: the session has ended. It may be repeated. */
NODISCARD int volume_confirm_handover(struct volume *v, uint64_t session, uint64_t until_ns);
