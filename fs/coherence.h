/* SPDX-License-Identifier: Apache-2.0 */
/*
 * coherence.h - what a cache above the volume (the kernel's, in fs/fuse/kcache) needs to stay coherent:
 * how long a value is valid. The events of fs/change/change.h announce when that ends early.
 *
 * Any thread. Nothing here sends a request unless it says so. Times are those of clock_boot_ns.
 */
#pragma once

#include "fs/volume.h"

struct valid_attr {
    struct volume_attr attr;
    uint64_t until_ns; /* valid at least until then, or until a CHANGE_INODE */
    /* Stays the same while the attributes do; for a directory perhaps while mode and owners do. */
    uint64_t stamp;
};
/* False: the attributes are not cached under a lease, or writes are buffered. */
bool volume_get_valid_attr(struct volume *v, fs_ino ino, struct valid_attr *ret);

/* Whether the inode has exactly one reference (volume_ref). Takes only a leaf lock. */
bool volume_has_one_ref(struct volume *v, fs_ino ino);

/* Until when `name` in dir leads to ino, unless a CHANGE_NAME comes first; 0: it is not cached under a
 * lease. *ret_hash is always set, and identifies the name in that event. */
uint64_t volume_name_until(struct volume *v, fs_ino dir, const char *name, fs_ino ino,
                           uint64_t *ret_hash);

/* While on, the calling thread's reads fail rather than recall another mount's delegation (txn.speculative). */
void volume_thread_speculate(bool on);

struct volume_data {
    uint64_t version; /* the newest data version that this mount has seen */
    uint64_t size;    /* with buffered writes */
    bool written;     /* by this mount, while the file has been in use */
    bool changing;    /* a commit of this mount may be in flight */
    bool marked;      /* it has lost writes (fs/saved/marks.h) */
};
/* False: the file is not in use on this mount. */
bool volume_get_data(struct volume *v, fs_ino ino, struct volume_data *ret);

/* Looks for new data versions of these open files (CHANGE_OBSERVED), and calls `done` for each file
 * that is still usable. May send requests, and waits 0.4 s at most for each group. One thread at a time. */
typedef void volume_revalidated_fn(void *ctx, fs_ino ino);
void volume_revalidate(struct volume *v, const fs_ino *inos, size_t n, volume_revalidated_fn *done,
                       void *ctx);

/* A promise of the groups that hold a file's blocks to notify this mount before another one changes them.
 * It leaves out the first two blocks, which change only together with the data version. */
struct block_lease;
/* Sends a few requests to each group, and waits for the groups' leases, which may also make an earlier
 * block_lease of the file valid again. NULL: not all were granted soon. */
struct block_lease *block_lease_create(struct volume *v, fs_ino ino, uint64_t size);
void block_lease_destroy(struct block_lease *lease); /* accepts NULL */
/* Whether no other mount has changed a block since. */
bool block_lease_is_valid(struct volume *v, const struct block_lease *lease);
