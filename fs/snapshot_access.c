/* SPDX-License-Identifier: Apache-2.0 */
/* Who could reach a directory when a snapshot was taken. DIR/.snap/NAME skips the directories that were above DIR. */
#include <unistd.h>
#include "fs/acl/acl.h"
#include "fs/core/core.h"

/* Whether `who` may search it, whatever its supplementary groups are. who NULL: everybody. */
static bool surely_searchable(const struct volume_attr *dir, const struct volume_caller *who)
{
    uint32_t needed = S_IXUSR | S_IXGRP | S_IXOTH;
    if (who && who->uid == dir->uid)
        return dir->mode & S_IXUSR;
    if (who)
        needed = who->gid == dir->gid ? S_IXGRP : S_IXGRP | S_IXOTH;
    return !dir->has_acl && (dir->mode & needed) == needed;
}

/* Reads a directory of the snapshot as it is now. -EACCES: it was removed. */
static int read_present(struct volume *snapshot, fs_ino ino, struct volume_attr *ret)
{
    int rc = volume_getattr(volume_live(snapshot), ino, ret);
    return rc == -ESTALE || (rc == 0 && ret->nlink == 0) ? -EACCES : rc;
}

/* -EACCES unless each directory from `dir` up to the child of `ancestor` still has the same parent. */
static int check_unmoved(struct volume *snapshot, fs_ino dir, fs_ino ancestor)
{
    while (dir != ancestor) {
        struct volume_attr then, now;
        int rc = volume_getattr(snapshot, dir, &then);
        if (rc == 0)
            rc = read_present(snapshot, dir, &now);
        if (rc)
            return rc;
        if (now.parent != then.parent)
            return -EACCES;
        dir = then.parent;
    }
    return 0;
}

static int read_acl(struct volume *v, fs_ino ino, struct acl *ret)
{
    struct txn t CLEANUP(txn_finish) = {0};
    struct inode n;
    int rc = inode_get(v, ino, &t, &n);
    return rc ? rc : acl_from_inode(&n, ACL_KIND_ACCESS, ret);
}

/* -EACCES unless it still has the same permissions. */
static int check_unchanged(struct volume *snapshot, const struct volume_attr *then,
                           const struct volume_attr *now)
{
    struct acl a, b;
    if (then->mode != now->mode || then->uid != now->uid || then->gid != now->gid ||
        then->has_acl != now->has_acl)
        return -EACCES;
    if (!then->has_acl)
        return 0;
    int rc = read_acl(snapshot, then->ino, &a);
    if (rc == 0)
        rc = read_acl(volume_live(snapshot), now->ino, &b);
    if (rc)
        return rc == -ESTALE ? -EACCES : rc;
    return a.n == b.n && memcmp(a.entries, b.entries, a.n * sizeof(*a.entries)) == 0 ? 0 : -EACCES;
}

/* -EACCES unless it is still closed to `who`. A new owner could open it, go in, and close it again. */
static int check_still_closed(struct volume *snapshot, const struct volume_attr *then,
                              const struct volume_attr *now, const struct volume_caller *who)
{
    if (now->uid == who->uid && then->uid != who->uid)
        return -EACCES;
    int rc = volume_access(volume_live(snapshot), now, who, X_OK);
    if (rc == -EACCES)
        return 0;
    return rc == 0 || rc == -ESTALE ? -EACCES : rc;
}

int volume_ancestors_access(struct volume *snapshot, fs_ino dir, const struct volume_caller *who,
                            bool groups_known)
{
    struct volume_attr then, now;
    if (dir == FS_ROOT)
        return 0;
    int rc = volume_getattr(snapshot, dir, &then);
    while (rc == 0 && then.ino != FS_ROOT) {
        rc = volume_getattr(snapshot, then.parent, &then);
        if (rc || surely_searchable(&then, who))
            continue;
        if (!who)
            return -EACCES;
        if (capable_on_inode(who, CAP_DAC_READ_SEARCH, then.uid, then.gid) ||
            capable_on_inode(who, CAP_DAC_OVERRIDE, then.uid, then.gid))
            continue;
        if (groups_known && (rc = volume_access(snapshot, &then, who, X_OK)) != -EACCES)
            continue;
        rc = check_unmoved(snapshot, dir, then.ino);
        dir = then.ino;
        if (rc == 0)
            rc = read_present(snapshot, dir, &now);
        /* A caller who has entered below this closed directory needs no access to the ones above
         * it. */
        if (rc == 0 && groups_known && !who->may_be_mapped)
            return check_still_closed(snapshot, &then, &now, who);
        if (rc == 0) /* then it is either open or still closed, so it is no reason to refuse */
            rc = check_unchanged(snapshot, &then, &now);
    }
    return rc;
}
