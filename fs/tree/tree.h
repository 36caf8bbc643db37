/* SPDX-License-Identifier: Apache-2.0 */
/*
 * tree.h - the namespace: lookup, create, link, unlink, rename, readdir and attributes. This layer
 * implements those calls of volume.h; here is what fs/file needs besides. Any thread may call it.
 */
#pragma once

#include "fs/data/data.h"
#include "fs/saved/rename_attempt.h"

/* --- name.c --- */
/* What a new name shall lead to. */
struct making {
    uint32_t mode, rdev;
    const char *target;  /* symlinks */
    struct vnode **open; /* NULL, or: in use here before anybody can see it; put it if made */
};
/* The one way in which inodes and their first names are made. */
NODISCARD int name_make(struct volume *v, fs_ino dir, const char *name,
                        const struct volume_caller *who, const struct making *what,
                        struct inode *ret);
/* Creates a file without a name (O_TMPFILE). The caller puts *ret_open. */
NODISCARD int unnamed_make(struct volume *v, fs_ino dir, const struct volume_caller *who,
                           uint32_t mode, struct vnode **ret_open, struct inode *ret);

/* --- rename.c --- */
/* volume_rename that records its transaction in *attempt, which starts as zeros. If the session ends before the
 * answer, or *attempt is that of a crashed process, it sends nothing more: the result is 0 if the cluster knows that
 * this transaction has succeeded, and else -EIO. With NULL it is volume_rename. */
NODISCARD int rename_recorded(struct volume *v, fs_ino from_dir, const char *from, fs_ino to_dir,
                              const char *to, unsigned flags, const struct volume_caller *who,
                              struct rename_attempt *attempt);
