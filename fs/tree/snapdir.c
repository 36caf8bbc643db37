/* SPDX-License-Identifier: Apache-2.0 */
/* Who may enter DIR/.snap. The rule is also expressed as a mode and an ACL, so that a kernel can enforce it. */
#include <unistd.h>
#include "fs/acl/acl.h"
#include "fs/core/core.h"

#define CHANGE (W_OK | X_OK)
#define ENTER  (R_OK | X_OK)

int volume_snapdir_access(struct volume *v, const struct volume_attr *dir,
                          const struct volume_caller *who)
{
    if (who->uid == dir->uid)
        return 0;
    int rc = dir->mode & S_ISVTX ? -EACCES : volume_access(v, dir, who, CHANGE);
    bool overrides =
        rc == -EACCES && (capable_on_inode(who, CAP_DAC_READ_SEARCH, dir->uid, dir->gid) ||
                          capable_on_inode(who, CAP_DAC_OVERRIDE, dir->uid, dir->gid));
    return overrides ? 0 : rc;
}

/* What permissions on DIR give on its .snap. */
static uint16_t derived(const struct volume_attr *dir, uint32_t permissions)
{
    return (permissions & CHANGE) == CHANGE && !(dir->mode & S_ISVTX) ? ENTER : 0;
}

/* Linux ignores an ACL with an empty mask, so that of .snap is empty only if that of DIR is. */
static uint16_t group_class(const struct volume_attr *dir)
{
    return derived(dir, dir->has_acl && (dir->mode & S_IRWXG) ? CHANGE : dir->mode >> 3);
}

void volume_snapdir_attr(const struct volume_attr *dir, struct volume_attr *ret)
{
    *ret = (struct volume_attr){
        .ino = dir->ino,
        .mode = S_IFDIR | S_IRWXU | (uint32_t)group_class(dir) << 3 | derived(dir, dir->mode),
        .uid = dir->uid,
        .gid = dir->gid,
        .nlink = 1, /* the number of subdirectories is unknown */
        .atime_ns = dir->atime_ns,
        .mtime_ns = dir->mtime_ns,
        .ctime_ns = dir->ctime_ns,
        .btime_ns = dir->btime_ns,
        .parent = dir->ino,
    };
}

static uint16_t derived_entry(const struct volume_attr *dir, const struct acl_entry *e)
{
    switch (e->tag) {
    case ACL_USER_OBJ:
        return R_OK | W_OK | X_OK;
    case ACL_MASK:
        return group_class(dir);
    case ACL_OTHER:
        return derived(dir, dir->mode);
    default:
        return derived(dir, e->perm & dir->mode >> 3);
    }
}

/* There is always one. Otherwise, if DIR lost its ACL a moment ago, the kernel would give the mask to the group. */
static int read_acl(struct volume *v, fs_ino ino, struct acl *ret)
{
    struct txn t CLEANUP(txn_finish) = {0};
    struct volume_attr dir;
    struct inode n;
    int rc = inode_get(v, ino, &t, &n);
    if (rc == 0)
        rc = acl_from_inode(&n, ACL_KIND_ACCESS, ret);
    if (rc)
        return rc;
    if (ret->n == 0)
        *ret = (struct acl){.n = 3,
                            .entries = {{ACL_USER_OBJ, 0, UINT32_MAX},
                                        {ACL_GROUP_OBJ, CHANGE, UINT32_MAX},
                                        {ACL_OTHER, 0, UINT32_MAX}}};
    inode_to_attr(&n, &dir);
    for (unsigned i = 0; i < ret->n; i++)
        ret->entries[i].perm = derived_entry(&dir, &ret->entries[i]);
    return 0;
}

int64_t volume_snapdir_getxattr(struct volume *v, fs_ino dir, const char *name, void *value,
                                size_t n)
{
    uint8_t encoded[ACL_XATTR_MAX];
    struct acl acl;
    int rc = acl_kind_of(name) == ACL_KIND_ACCESS ? read_acl(v, dir, &acl) : -ENODATA;
    if (rc)
        return rc;
    size_t len = acl_to_xattr(&acl, encoded);
    if (n > 0 && len > n)
        return -ERANGE;
    if (n > 0)
        memcpy(value, encoded, len);
    return (int64_t)len;
}
