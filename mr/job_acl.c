/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/job_acl.h"

#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

int job_acl_read(struct volume *v, fs_ino ino, const char *xattr, struct acl *ret)
{
    uint8_t value[ACL_XATTR_MAX];
    int64_t n = volume_getxattr(v, ino, xattr, value, sizeof value);
    if (n < 0 && n != -ENODATA)
        return (int)n;
    return acl_from_xattr(bytes_of(value, (size_t)MAX(n, 0)), ret);
}

int job_acl_effective(struct volume *v, fs_ino ino, struct volume_attr *ret_attr, struct acl *ret)
{
    struct volume_attr a;
    struct acl acl = {0};
    int no = volume_getattr(v, ino, &a);
    if (no == 0 && a.has_acl)
        no = job_acl_read(v, ino, ACL_XATTR_ACCESS, &acl);
    if (no)
        return no;
    if (!acl.n)
        acl_from_mode(a.mode, &acl);
    *ret_attr = a;
    *ret = acl;
    return 0;
}

/* An empty ACL removes the present one. */
static int set(struct volume *v, fs_ino ino, const char *xattr, const struct acl *acl,
               const struct volume_caller *who)
{
    uint8_t value[ACL_XATTR_MAX];
    return volume_setxattr(v, ino, xattr, value, acl_to_xattr(acl, value), 0, who);
}

unsigned job_acl_writers(const struct acl *acl, const struct volume_attr *a)
{
    unsigned tags = acl->n ? 0 : ACL_GROUP_OBJ;
    for (const struct acl_entry *e = acl->entries; e < acl->entries + acl->n; e++)
        if ((e->perm & W_OK) && !(e->tag == ACL_USER && e->id == a->uid))
            tags |= e->tag;
    return a->mode & S_IWGRP ? tags & (ACL_USER | ACL_GROUP_OBJ | ACL_GROUP) : 0;
}

/* The new mask is never empty, for Linux would then ignore the entries that deny. */
static void admit_readers(struct acl *acl, bool same_group)
{
    const uint32_t mode = acl_mode(acl);
    for (struct acl_entry *e = acl->entries; e < acl->entries + acl->n; e++) {
        bool as_others = e->tag == ACL_OTHER || (e->tag == ACL_GROUP_OBJ && !same_group);
        bool reads = as_others ? mode & S_IROTH : (e->perm & R_OK) && (mode & S_IRGRP);
        e->perm = reads || e->tag == ACL_MASK ? R_OK | X_OK : 0;
    }
    acl->entries[0].perm = R_OK | W_OK | X_OK;
}

int job_acl_open_dir(struct volume *v, const struct volume_attr *dir, uint32_t mode,
                     const struct acl *spec, uint32_t spec_gid, const struct volume_caller *who)
{
    struct acl acl;
    int no = job_acl_read(v, dir->ino, ACL_XATTR_DEFAULT, &acl);
    if (no == 0 && acl.n)
        no = volume_removexattr(v, dir->ino, ACL_XATTR_DEFAULT, who);
    acl = *spec;
    if (no || (acl.n == 0 && !dir->has_acl && (dir->mode & 0777) == mode))
        return no;
    if (acl.n == 0) /* the directory has inherited from /jobs */
        acl_from_mode(mode, &acl);
    else
        admit_readers(&acl, spec_gid == dir->gid);
    return set(v, dir->ino, ACL_XATTR_ACCESS, &acl, who);
}

/* --- private jobs ----------------------------------------------------------------------------- */

int job_acl_make_private(struct volume *v, fs_ino dir, const struct volume_caller *who)
{
    struct volume_attr a, now;
    struct acl acl;
    int no = job_acl_effective(v, dir, &a, &acl);
    if (no)
        return no;
    if (!a.has_acl) {
        a.mode &= ~(uint32_t)(S_IRGRP | S_IROTH);
        return volume_setattr(v, dir, who, VOLUME_MODE, &a, &now);
    }
    for (struct acl_entry *e = acl.entries; e < acl.entries + acl.n; e++)
        if (e->tag == ACL_GROUP_OBJ || e->tag == ACL_OTHER)
            e->perm &= X_OK;
    return set(v, dir, ACL_XATTR_ACCESS, &acl, who);
}

int job_acl_is_private(struct volume *v, fs_ino dir)
{
    struct volume_attr a;
    struct acl acl;
    int no = job_acl_effective(v, dir, &a, &acl);
    for (unsigned i = 0; no == 0 && i < acl.n; i++)
        no = acl.entries[i].perm == X_OK;
    return no;
}

int job_acl_pass_on(struct volume *v, fs_ino job_dir, fs_ino to, bool published,
                    const struct volume_caller *who)
{
    struct volume_attr a;
    struct acl acl;
    int no = job_acl_read(v, job_dir, ACL_XATTR_ACCESS, &acl);
    if (no || !acl.n)
        return no;
    no = volume_getattr(v, to, &a);
    if (no)
        return no;
    for (struct acl_entry *e = acl.entries; e < acl.entries + acl.n; e++) {
        if (e->perm == X_OK)
            e->perm = published ? R_OK | X_OK : 0;
        e->perm &= (a.mode & S_IRWXU) >> 6;
    }
    return set(v, to, ACL_XATTR_ACCESS, &acl, who);
}

int job_acl_create(struct volume *v, fs_ino job_dir, fs_ino dir, const char *name,
                   const struct volume_caller *who, uint32_t mode, struct volume_file **ret)
{
    struct volume_file *f;
    struct volume_attr a;
    const int closed = job_acl_is_private(v, job_dir);
    if (closed < 0)
        return closed;
    int no = volume_create(v, dir, name, who, closed ? mode & S_IRWXU : mode, O_WRONLY, &f, &a);
    if (no < 0)
        return no;
    no = closed ? job_acl_pass_on(v, job_dir, a.ino, false, who) : 0;
    if (no < 0)
        volume_file_close(f);
    else
        *ret = f;
    return no;
}
