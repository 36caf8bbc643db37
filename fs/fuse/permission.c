/* SPDX-License-Identifier: Apache-2.0 */
/*
 * permission.c - a second permission check, where the kernel may have used stale attributes.
 *
 * The kernel asks for a file's attributes before it checks a permission. But it discards the reply if a
 * process writes to the file meanwhile, and uses what it had. Next to a busy writer it never learns that
 * another mount has revoked a permission. It cannot be forced to accept attributes, so raftfs denies what
 * the kernel should have denied.
 *
 * To check ownership it does not ask at all. Unless it has just looked the file up, it goes by the owner that it
 * saw last, however long ago: for a descriptor, a working directory or the mount's root.
 *
 * A CREATE that finds an existing file is checked only here.
 *
 * The kernel knows more about a caller than /proc shows. Where /proc is not enough, its decision stands. With
 * -o idmap it is never enough, and capabilities_are_known is false: nothing shows which mapping applies.
 *
 * So a former owner is not refused with -o idmap, as a hidden process, or in another user namespace
 * if it sets both times. Nor is user 0, unless it sets an ACL or the mode of an open regular file.
 */
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>
#include "fs/acl/acl.h"
#include "fs/fuse/daemon.h"

void permission_prepare_sticky(struct request *r)
{
    r->who.presumed |= CAP_BIT(CAP_FOWNER);
}

void permission_prepare_setgid(struct request *r)
{
    if (!r->who.may_be_mapped)
        request_groups(r);
    r->who.presumed |= CAP_BIT(CAP_FSETID);
}

/* False: the kernel has checked the attributes that the file has now, or they are unavailable. */
static bool in_doubt(const struct request *r, fs_ino ino, struct volume_attr *ret)
{
    return volume_is_open(r->d->volume, ino) && !attr_cache_has(r->d->kcache, ino) &&
           volume_getattr(r->d->volume, ino, ret) == 0;
}

static bool surely_not_owner(const struct request *r, const struct volume_attr *a)
{
    return !owner_or_capable(&r->who, a->uid) && capabilities_are_known(&r->who);
}

/* Supplementary groups are read only if they matter. */
static bool groups_decide(const struct request *r, const struct volume_attr *a, int mask)
{
    if (r->who.uid == a->uid)
        return false;
    return a->has_acl || (r->who.gid != a->gid && ((a->mode >> 3 ^ a->mode) & (unsigned)mask));
}

/* As volume_access. 1: /proc does not tell enough. */
static int access_of(struct request *r, const struct volume_attr *a, int mask)
{
    if (groups_decide(r, a, mask)) {
        if (!capabilities_are_known(&r->who))
            return 1;
        request_groups(r);
    }
    int err = volume_access(r->d->volume, a, &r->who, mask);
    return err == -EACCES && !capabilities_are_known(&r->who) ? 1 : err;
}

static int check_access(struct request *r, fs_ino ino, int mask)
{
    struct volume_attr a;

    return in_doubt(r, ino, &a) && access_of(r, &a, mask) == -EACCES ? -EACCES : 0;
}

static int mask_of(int flags)
{
    int how = flags & O_ACCMODE;

    if (flags & OPEN_EXEC)
        return X_OK;
    return (how != O_WRONLY ? R_OK : 0) | (how != O_RDONLY || (flags & O_TRUNC) ? W_OK : 0);
}

int permission_check_open(struct request *r, fs_ino ino, int flags)
{
    return check_access(r, ino, mask_of(flags));
}

/* fs.protected_regular: O_CREAT opens no file that another user has put into a directory like /tmp. */
static int check_sticky(const struct request *r, fs_ino dir, const struct volume_attr *a)
{
    struct volume_attr parent;
    char *text;

    if (a->uid == r->who.uid)
        return 0;
    int err = volume_getattr(r->d->volume, dir, &parent);
    if (err || !(parent.mode & S_ISVTX) || a->uid == parent.uid ||
        !(parent.mode & (S_IWGRP | S_IWOTH)))
        return err;
    if (!g_file_get_contents("/proc/sys/fs/protected_regular", &text, NULL, NULL))
        return -ESTALE;
    long level = strtol(text, NULL, 10);
    g_free(text);
    return level >= (parent.mode & S_IWOTH ? 1 : 2) ? -EACCES : 0;
}

int permission_check_existing(struct request *r, fs_ino dir, const struct volume_attr *a, int flags)
{
    int mask = mask_of(flags);

    if (!S_ISREG(a->mode))
        return S_ISDIR(a->mode) ? -EISDIR : -ESTALE;
    if ((flags & O_TRUNC) && (a->mode & 0111) && volume_is_open(r->d->volume, a->ino))
        return -ESTALE; /* it may be running: ETXTBSY */
    int err = check_sticky(r, dir, a);
    if (err)
        return err;
    err = access_of(r, a, mask);
    return err == 1 ? -ESTALE : err;
}

/* Before Linux 5.11 the kernel clears suid and sgid on behalf of any writer. */
static bool may_be_for_write(const struct volume_attr *a, unsigned which, uint32_t mode)
{
    return which == VOLUME_MODE && !channel_clears_setid() && S_ISREG(a->mode) &&
           (mode | (a->mode & (S_ISUID | S_ISGID))) == a->mode;
}

/* tar(1) and rsync(1) make these calls for each file, so /proc is not read for the owner. Root is rarely without its
 * capabilities, and is checked only for the mode of an open file. Without a write-back cache, the kernel sets no times
 * of its own. */
int permission_check_setattr(struct request *r, fs_ino ino, unsigned which,
                             const struct volume_attr *want)
{
    struct volume *v = r->d->volume;
    struct volume_attr a;

    if (which & VOLUME_SIZE)
        return check_access(r, ino, W_OK);
    if (which == 0 || r->who.may_be_mapped || attr_cache_has(r->d->kcache, ino))
        return 0;
    if (r->who.uid == 0 && !((which & VOLUME_MODE) && volume_is_open(v, ino)))
        return 0;
    int err = volume_getattr(v, ino, &a);
    if (err || r->who.uid == a.uid || may_be_for_write(&a, which, want->mode))
        return err;
    err = caller_check_setattr(&a, &r->who, which, want);
    if (err == W_OK)
        return access_of(r, &a, W_OK) == -EACCES ? -EACCES : 0;
    return err;
}

int permission_check_acl(struct request *r, fs_ino ino, const char *xattr)
{
    struct volume_attr a;

    if (!acl_kind_of(xattr))
        return 0;
    int err = volume_getattr(r->d->volume, ino, &a);
    if (err)
        return err;
    if (a.mode & S_ISGID)
        permission_prepare_setgid(r);
    return surely_not_owner(r, &a) ? -EPERM : 0;
}
