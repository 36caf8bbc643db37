/* SPDX-License-Identifier: Apache-2.0 */
/* refs.h - a kernel's references to inodes (volume_ref), as the reclaimer sees them. */
#pragma once

#include "fs/orphan/orphan.h"
#include "fs/saved/records.h"

struct refs {
    /* volume.lock: */
    GHashTable *all;  /* a set of struct saved_ref */
    GHashTable *dirs; /* a set of struct saved_directory (removed_dir.c) */
    uint64_t ticket;
    struct saved_scans *scans;
    bool awaited; /* the keeper waits for references to be dropped */

    pthread_mutex_t evict_lock; /* held while evict runs */
    volume_evict_fn *evict;
    void *evict_ctx;
};

void refs_init(struct refs *r);
void refs_finish(struct refs *r);
void refs_restore(struct refs *r, struct saved *saved);

/* --- refs.c, for the keeper thread --- */

/* With volume.lock held: whether a reference keeps the inode in use. If nothing does, call
 * refs_gave_up under the same lock before any reclaimer relies on that. */
bool ref_holds(struct volume *v, fs_ino ino);
void refs_gave_up(struct volume *v);
/* Asks the kernel to forget those of these inodes (fs_ino) that only references keep in use. wait:
 * gives it a moment to do so. */
void refs_evict(struct volume *v, const GArray *inos, bool wait);

/* After a session has ended, and only if there are references: a scan that began when `session` was
 * registered reports each orphan of a shard, and then that the shard is done. */
bool refs_any(struct volume *v);
void ref_orphaned(struct volume *v, fs_ino ino);
void refs_scanned(struct volume *v, unsigned shard, uint64_t session);

/* --- removed_dir.c, with volume.lock held --- */

/* The attributes of a directory are tracked while it is referenced. */
void removed_dir_track(struct volume *v, const struct volume_attr *a);
void removed_dir_untrack(struct volume *v, fs_ino ino);
bool removed_dir_is_tracked(struct volume *v, fs_ino ino);
