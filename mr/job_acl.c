/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/job_acl.h"

#include <errno.h>
#include <fcntl.h>
#include <unistd.h>
#include "mr/destination.h"

#define CLOSED_DEPTH_MAX (EXTRA_DEPTH_MAX + 2) /* as deep as a job makes directories */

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

/* The first entry is the owner's. */
bool job_acl_denies_some(const struct acl *acl, unsigned wanted)
{
    for (unsigned i = 1; i < acl->n; i++)
        if ((acl->entries[i].perm & wanted) != wanted)
            return true;
    return false;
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

struct closing {
    struct volume *v;
    uint32_t owner;
    const struct acl *acl; /* of the job's directory, once that is private */
    unsigned depth;
    int error;
};

/* The permissions are narrowed on the owner's behalf, and a setgid bit must survive that. */
static const struct volume_caller itself = {.capable = true};

/* Gives a file the rights that `dir` grants, at most those of its owner. entering: for those who may only enter. */
static int set_as(struct volume *v, const struct volume_attr *file, const struct acl *dir,
                  uint16_t entering, const struct volume_caller *who)
{
    struct acl acl = *dir;
    for (struct acl_entry *e = acl.entries; e < acl.entries + acl.n; e++) {
        if (e->perm == X_OK)
            e->perm = entering;
        e->perm &= (file->mode & S_IRWXU) >> 6;
    }
    return set(v, file->ino, ACL_XATTR_ACCESS, &acl, who);
}

/* Leaves the file's group and others at most these rights. True if either could read. */
static bool narrow(struct acl *acl, uint16_t rights)
{
    bool was_open = false;
    for (struct acl_entry *e = acl->entries; e < acl->entries + acl->n; e++) {
        if (e->tag != ACL_GROUP_OBJ && e->tag != ACL_OTHER)
            continue;
        was_open |= (e->perm & R_OK) != 0;
        e->perm &= rights;
    }
    return was_open;
}

/* Those whom the job's ACL names keep what they had as others, and gain nothing. */
static int close_file(const struct closing *c, const struct volume_attr *a, struct acl *acl)
{
    if (!a->has_acl && a->mode & S_IROTH)
        return set_as(c->v, a, c->acl, 0, &itself);
    return narrow(acl, 0) ? set(c->v, a->ino, ACL_XATTR_ACCESS, acl, &itself) : 0;
}

static int close_entries(struct closing c, fs_ino dir);

/* Directories are closed at any depth, because somebody may be in one already, and the job adds to them. Files with
 * further names keep their permissions, which also apply at `output`. */
static bool close_entry(void *closing, const char *name UNUSED, fs_ino ino, uint32_t type,
                        uint64_t cookie UNUSED, const struct volume_attr *attr UNUSED)
{
    struct closing *c = closing;
    struct volume_attr a;
    struct acl acl;
    if (!S_ISDIR(type) && (!S_ISREG(type) || c->depth > 1))
        return true;
    int no = job_acl_effective(c->v, ino, &a, &acl);
    if (no == 0 && a.uid == c->owner && (S_ISDIR(type) || a.nlink == 1)) {
        no = close_file(c, &a, &acl);
        if (no == 0 && a.nlink > 2 && c->depth < CLOSED_DEPTH_MAX) /* it has subdirectories */
            no = close_entries(*c, ino);
    }
    c->error = no == -ENOENT || no == -ESTALE ? 0 : no;
    return c->error == 0;
}

static int close_entries(struct closing c, fs_ino dir)
{
    c.depth++;
    const int no = volume_readdir(c.v, dir, 0, false, close_entry, &c);
    return no < 0 ? no : c.error;
}

/* The directory itself comes last, because it says that all this has been done. */
int job_acl_make_private(struct volume *v, fs_ino dir)
{
    struct volume_attr a;
    struct acl acl;
    int no = job_acl_effective(v, dir, &a, &acl);
    if (no || !narrow(&acl, X_OK))
        return no;
    no = close_entries((struct closing){v, a.uid, &acl}, dir);
    return no ? no : set(v, dir, ACL_XATTR_ACCESS, &acl, &itself);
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
    return no ? no : set_as(v, &a, &acl, published ? R_OK | X_OK : 0, who);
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
