/* SPDX-License-Identifier: Apache-2.0 */
/*
 * orphan.h - inodes that have lost their last name: what keeps them alive, and how they are reclaimed.
 *
 * The keeper thread takes orphans from the volume's queue (orphan_add in core.h), asks the other
 * mounts whether they use them, and deletes those that nobody does. It also answers such questions.
 * This layer implements the kernel's references of volume.h (volume_ref). Any thread may call it.
 */
#pragma once

#include "fs/core/core.h"

/* --- reclaim.c --- */
struct orphan_state *orphan_create(void);
void orphan_destroy(struct orphan_state *o);
void orphan_restore(struct volume *v); /* takes over the references in volume.saved */
/* Starts the threads. Call reclaim_stop even if that fails. */
NODISCARD int reclaim_start(struct volume *v);
void reclaim_stop(struct volume *v); /* volume.stopping is set */
/* Unregisters the mount, after all its threads have exited. */
NODISCARD int member_leave(struct volume *v);

/* --- foreign.c --- */
/* Before another mount gets the right to give this file its first name. */
void orphan_may_be_linked_elsewhere(struct volume *v, fs_ino ino);

/* --- refs.c --- */
/* Whether a kernel reference has kept the inode from being reclaimed so far, and still does under
 * this session. Then its data is complete although it has no links. */
bool ref_protects(struct volume *v, fs_ino ino, uint64_t session);

/* --- removed_dir.c --- */
/* Takes the result of a getattr (rc, *ret). If that is -ESTALE for a directory that the kernel still
 * references, it returns 0 and the last known attributes. */
NODISCARD int removed_dir_getattr(struct volume *v, fs_ino ino, int rc, struct volume_attr *ret);
/* setattr of an inode that is gone. -ESTALE: it is no such directory. */
NODISCARD int removed_dir_setattr(struct volume *v, fs_ino ino, unsigned which,
                                  const struct volume_attr *a, struct volume_attr *ret);
