/* SPDX-License-Identifier: Apache-2.0 */
#include "fs/guest/permissions.h"

#include <errno.h>
#include <fcntl.h>
#include <unistd.h>
#include "fs/acl/acl.h"

static bool owns(const struct volume_attr *a, const struct volume_caller *who)
{
    return owner_or_capable(who, a->uid);
}

int permissions_open(struct volume *v, const struct volume_attr *a, const struct volume_caller *who,
                     int flags)
{
    static const int masks[] = {
        [O_RDONLY] = R_OK, [O_WRONLY] = W_OK, [O_RDWR] = R_OK | W_OK, [O_ACCMODE] = R_OK | W_OK};
    int mask = masks[flags & O_ACCMODE];

    if ((flags & GUEST_O_EXEC) && mask == R_OK)
        mask = X_OK; /* executing needs no read permission */
    if (flags & O_TRUNC)
        mask |= W_OK;
    int rc = volume_access(v, a, who, mask);
    return rc == 0 && (flags & O_NOATIME) && !owns(a, who) ? -EPERM : rc;
}

int permissions_setattr(struct volume *v, const struct volume_attr *a,
                        const struct volume_caller *who, unsigned which, struct volume_attr *want,
                        bool opened)
{
    const int rc = acl_check_setattr(a, who, which, want);

    if (rc < 0)
        return rc;
    if ((which & VOLUME_MODE) &&
        !acl_may_setgid(who, a->uid, which & VOLUME_GID ? want->gid : a->gid))
        want->mode &= ~(uint32_t)S_ISGID;
    return rc == W_OK || ((which & VOLUME_SIZE) && !opened) ? volume_access(v, a, who, W_OK) : 0;
}

int permissions_mknod(const struct volume_caller *who, uint32_t mode, uint32_t rdev)
{
    bool whiteout = S_ISCHR(mode) && rdev == 0;

    return (S_ISCHR(mode) || S_ISBLK(mode)) && !whiteout && !capable_on_mount(who, CAP_MKNOD)
               ? -EPERM
               : 0;
}

int permissions_link(struct volume *v, const struct volume_attr *a, const struct volume_caller *who)
{
    bool privileged = (a->mode & S_ISUID) || (a->mode & (S_ISGID | S_IXGRP)) == (S_ISGID | S_IXGRP);

    if (owns(a, who))
        return 0;
    int rc = S_ISREG(a->mode) && !privileged ? volume_access(v, a, who, R_OK | W_OK) : -EPERM;
    return rc == -EACCES ? -EPERM : rc;
}

int permissions_xattr(struct volume *v, const struct volume_attr *a,
                      const struct volume_caller *who, const char *name, bool change)
{
    if (acl_kind_of(name))
        return change && !owns(a, who) ? -EPERM : 0;
    if (g_str_has_prefix(name, "security."))
        return change && !capable_on_mount(who, CAP_SYS_ADMIN) ? -EPERM : 0;
    if (g_str_has_prefix(name, "trusted.")) {
        if (capable_on_mount(who, CAP_SYS_ADMIN))
            return 0;
        return change ? -EPERM : -ENODATA;
    }
    if (!g_str_has_prefix(name, "user."))
        return 0; /* the volume has no others */
    if (!S_ISREG(a->mode) && !S_ISDIR(a->mode))
        return change ? -EPERM : -ENODATA;
    if (change && S_ISDIR(a->mode) && (a->mode & S_ISVTX) && !owns(a, who))
        return -EPERM;
    return volume_access(v, a, who, change ? W_OK : R_OK);
}
