/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Keeps a guest from creating privileged files. Other machines may mount with suid and dev, and act
 * on trusted.* and security.* attributes, and a guest's root is not their root. Nor may a
 * guest change quotas. A privileged certificate lifts these rules.
 *
 * If somebody else has created such a file, a guest may remove the privilege or the file. A write
 * removes the privilege, as for an ordinary user. A guest may not give more users access to the
 * file, by its mode, its ACL, its owner or another name.
 */
#include "fs/guest/impl.h"

#include "fs/acl/acl.h"
#include "fs/quota/quota.h"

#define CAPABILITY "security.capability"

/* Setgid counts without the group's x bit, too: a chmod -R elsewhere may add that. */
static bool is_setid(uint32_t mode)
{
    return !S_ISDIR(mode) && (mode & (S_ISUID | S_ISGID));
}

/* Character device 0:0 does not count. It is the whiteout of overlayfs, which any user may
 * create. */
static bool is_device(uint32_t mode, uint32_t rdev)
{
    return S_ISBLK(mode) || (S_ISCHR(mode) && rdev != 0);
}

static int refuse_capability(struct op *r, const struct volume_attr *a)
{
    int64_t n =
        S_ISREG(a->mode) ? volume_getxattr(r->volume, a->ino, CAPABILITY, NULL, 0) : -ENODATA;

    return n >= 0 ? -EPERM : n == -ENODATA ? 0 : (int)n;
}

int privilege_may_make(const struct op *r, uint32_t mode, uint32_t rdev)
{
    return !r->rights->privileged && (is_setid(mode) || is_device(mode, rdev)) ? -EPERM : 0;
}

/* A chown clears setuid, setgid and capabilities by itself. */
int privilege_may_set(struct op *r, unsigned which, const struct volume_attr *want)
{
    struct volume_attr now;

    if (r->rights->privileged || !(which & (VOLUME_MODE | VOLUME_UID | VOLUME_GID)))
        return 0;
    int rc = volume_getattr(r->volume, r->ino, &now);
    if (rc || is_device(now.mode, now.rdev))
        return rc ? rc : -EPERM;
    if (!(which & VOLUME_MODE))
        return 0;
    return is_setid((now.mode & S_IFMT) | want->mode) ? -EPERM : refuse_capability(r, &now);
}

static int may_set_acl(struct op *r)
{
    struct volume_attr now;
    int rc = volume_getattr(r->volume, r->ino, &now);

    return rc ? rc : privilege_may_name(r, &now);
}

int privilege_may_xattr(struct op *r, bool remove)
{
    if (r->rights->privileged || (remove && strcmp(r->name, CAPABILITY) == 0))
        return 0;
    if (acl_kind_of(r->name) == ACL_KIND_ACCESS)
        return may_set_acl(r);
    if (quota_is_xattr(r->name))
        return -EPERM;
    return g_str_has_prefix(r->name, "security.") || g_str_has_prefix(r->name, "trusted.") ? -EPERM
                                                                                           : 0;
}

int privilege_may_name(struct op *r, const struct volume_attr *a)
{
    int rc = privilege_may_make(r, a->mode, a->rdev);

    return rc || r->rights->privileged ? rc : refuse_capability(r, a);
}

int privilege_drop(struct op *r)
{
    if (r->rights->privileged)
        return 0;
    /* The flush then drops what is set while the data is buffered. */
    r->who.refused |= CAP_BIT(CAP_FSETID);
    return volume_drop_privilege(r->volume, r->ino);
}
