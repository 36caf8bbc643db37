/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/service/coord/result_dir.h"

#include <errno.h>
#include <linux/limits.h>
#include <stdio.h>
#include "mr/base/hash.h"
#include "mr/job_acl.h"
#include "mr/service/coord/incremental.h"
#include "mr/work_dir.h"

#define REPLACED  "replaced"
#define HOLDER    ".replaced" /* holds REPLACED where only the job's user may reach it */
#define SPARE     ".spare"
#define SCRATCH   ".scratch-"
#define DEPTH_MAX 2048

/* It only gives the new directory what the old one has. */
static const struct volume_caller itself = {.capable = true};

static const char *const quota_xattrs[] = {"raftfs.quota.bytes", "raftfs.quota.files",
                                           "raftfs.quota.user-bytes", "raftfs.quota.user-files"};

/* 1, 0 or an errno. */
static int has_xattr(struct volume *v, fs_ino ino, const char *name)
{
    int64_t n = volume_getxattr(v, ino, name, NULL, 0);
    return n == -ENODATA ? 0 : n < 0 ? (int)n : 1;
}

static int has_quota(struct volume *v, fs_ino dir)
{
    int no = 0;
    for (size_t i = 0; i < ARRAY_LEN(quota_xattrs) && no == 0; i++)
        no = has_xattr(v, dir, quota_xattrs[i]);
    return no;
}

void result_dir_drop_quota(struct volume *v, fs_ino dir)
{
    for (size_t i = 0; i < ARRAY_LEN(quota_xattrs); i++)
        if (has_xattr(v, dir, quota_xattrs[i]) > 0)
            (void)!volume_removexattr(v, dir, quota_xattrs[i], &itself);
}

/* --- settings --------------------------------------------------------------------------------- */

static int copy_xattr(struct volume *v, fs_ino from, fs_ino to, const char *name)
{
    g_autofree char *value = g_malloc(XATTR_SIZE_MAX);
    int64_t n = volume_getxattr(v, from, name, value, XATTR_SIZE_MAX);
    if (n >= 0)
        return volume_setxattr(v, to, name, value, (size_t)n, 0, &itself);
    int no = n == -ENODATA ? has_xattr(v, to, name) : (int)n;
    return no > 0 ? volume_removexattr(v, to, name, &itself) : no;
}

/* ACLs are also removed, for the new directory may have inherited some. Quotas are not listed. */
static int take_over(struct volume *v, const struct volume_attr *old, fs_ino dir)
{
    g_autofree char *names = g_malloc(XATTR_LIST_MAX);
    struct volume_attr now;
    int64_t n = volume_listxattr(v, old->ino, names, XATTR_LIST_MAX);
    int no = (int)MIN(n, 0);
    for (size_t i = 0; i < ARRAY_LEN(quota_xattrs) && no == 0; i++)
        no = copy_xattr(v, old->ino, dir, quota_xattrs[i]);
    for (const char *name = names; no == 0 && name < names + n; name += strlen(name) + 1)
        if (!acl_kind_of(name) && strcmp(name, RESULT_TAG_XATTR) != 0)
            no = copy_xattr(v, old->ino, dir, name);
    if (no == 0)
        no = copy_xattr(v, old->ino, dir, ACL_XATTR_DEFAULT);
    if (no == 0)
        no = copy_xattr(v, old->ino, dir, ACL_XATTR_ACCESS);
    return no ? no
              : volume_setattr(v, dir, &itself, VOLUME_UID | VOLUME_GID | VOLUME_MODE, old, &now);
}

int result_dir_set_up(const struct result_place *p, fs_ino dir)
{
    if (p->to->existing.ino && S_ISDIR(p->to->existing.mode))
        return take_over(p->v, &p->to->existing, dir);
    int no = has_xattr(p->v, dir, ACL_XATTR_DEFAULT);
    return no ? MIN(no, 0)
              : job_acl_pass_on(p->v, p->job_dir, dir, p->to->dir != p->job_dir, &itself);
}

/* It is a sum, because the order of the extended attributes means nothing. */
uint64_t result_dir_settings(struct volume *v, fs_ino dir)
{
    struct volume_attr a;
    if (!dir || volume_getattr(v, dir, &a) < 0 || has_quota(v, dir) != 0)
        return 0;
    const uint32_t access[] = {a.mode, a.uid, a.gid};
    uint64_t sum = mr_hash((const uint8_t *)access, sizeof access);
    g_autofree char *names = g_malloc(XATTR_LIST_MAX);
    g_autofree char *pair = g_malloc(XATTR_LIST_MAX + XATTR_SIZE_MAX);
    const int64_t n = volume_listxattr(v, dir, names, XATTR_LIST_MAX);
    for (const char *name = names; name - names < n; name += strlen(name) + 1) {
        if (strcmp(name, RESULT_TAG_XATTR) == 0)
            continue;
        const size_t at = g_strlcpy(pair, name, XATTR_LIST_MAX) + 1;
        const int64_t size = volume_getxattr(v, dir, name, pair + at, XATTR_SIZE_MAX);
        if (size < 0)
            return 0;
        sum += mr_hash((const uint8_t *)pair, at + (size_t)size);
    }
    /* NOLINTNEXTLINE(clang-analyzer-unix.Malloc): g_autofree frees it */
    return n < 0 ? 0 : sum;
}

/* Those whom an ACL lets into the job's directory were meant to read the result. */
int result_dir_creator(const struct result_place *p, struct volume_caller *ret)
{
    struct volume_attr job;
    int no = volume_getattr(p->v, p->job_dir, &job);
    if (no < 0)
        return no;
    *ret = *p->who;
    ret->umask &= job.has_acl ? 0022 : 0077;
    return 0;
}

/* A default ACL overrides the umask, and with it the job's permissions. */
int result_dir_make(const struct result_place *p, fs_ino parent, const char *name,
                    struct volume_attr *ret)
{
    struct volume_attr job;
    struct volume_caller who = *p->who;
    int no = volume_getattr(p->v, p->job_dir, &job);
    if (no < 0)
        return no;
    who.umask = (who.umask & 0077) | (job.mode & S_IRWXG ? 0 : S_IRWXG) |
                (job.mode & S_IRWXO ? 0 : S_IRWXO);
    const int closed = parent == p->job_dir ? job_acl_is_private(p->v, parent) : 0;
    no = closed < 0 ? closed : volume_mkdir(p->v, parent, name, &who, closed ? 0700 : 0777, ret);
    return no ? no : result_dir_set_up(p, ret->ino);
}

/* --- links or copies -------------------------------------------------------------------------- */

/* Whether some user may be unable to reach the directory's entries: 1, 0 or an errno. */
static int is_closed(struct volume *v, fs_ino dir)
{
    for (unsigned depth = 0; depth < DEPTH_MAX; depth++) {
        struct volume_attr a;
        int no = volume_getattr(v, dir, &a);
        if (no < 0 || a.has_acl || (a.mode & 0011) != 0011)
            return no < 0 ? no : 1;
        if (dir == FS_ROOT)
            return 0;
        dir = a.parent;
    }
    return 1;
}

/* Whether new files get a group or an ACL from the directory: 1, 0 or an errno. */
static int passes_on(struct volume *v, fs_ino dir)
{
    struct volume_attr a;
    int no = volume_getattr(v, dir, &a);
    return no < 0 ? no : a.mode & S_ISGID ? 1 : has_xattr(v, dir, ACL_XATTR_DEFAULT);
}

static int earlier_needs_copy(const struct result_place *p)
{
    const struct volume_attr *old = &p->to->existing;
    int no = old->uid != p->who->uid ? 1 : passes_on(p->v, old->ino);
    return no ? no : has_quota(p->v, old->ino);
}

/* The nearest directory from `dir` upward that has a quota, or else the root. */
static int find_quota(struct volume *v, fs_ino dir, fs_ino *ret)
{
    for (unsigned depth = 0; dir != FS_ROOT && depth < DEPTH_MAX; depth++) {
        struct volume_attr a = {0};
        int no = has_quota(v, dir);
        if (no > 0)
            break;
        if (no == 0)
            no = volume_getattr(v, dir, &a);
        if (no < 0)
            return no;
        dir = a.parent;
    }
    *ret = dir;
    return 0;
}

/* 1, 0 or an errno. */
static int quotas_differ(const struct result_place *p)
{
    fs_ino here = 0, there = 0;
    int no = find_quota(p->v, p->job_dir, &here);
    if (no == 0)
        no = find_quota(p->v, p->to->dir, &there);
    return no ? no : here != there;
}

/* Tasks create their files with the umask 022. 1, 0 or an errno. */
static int needs_copies(const struct result_place *p)
{
    struct volume_caller creator;
    int no = result_dir_creator(p, &creator);
    if (no == 0)
        no = creator.umask != 0022 ? 1 : passes_on(p->v, p->job_dir);
    if (no == 0)
        no = p->to->existing.ino ? earlier_needs_copy(p) : passes_on(p->v, p->to->dir);
    return no ? no : quotas_differ(p);
}

int result_dir_choose_staging(const struct result_place *p)
{
    int no = needs_copies(p);
    if (no)
        return no < 0 ? no : STAGE_COPIES_BESIDE;
    no = job_acl_is_private(p->v, p->job_dir);
    if (no == 0 && p->to->existing.ino && !p->update)
        no = is_closed(p->v, p->to->dir);
    return no < 0 ? no : no ? STAGE_LINKS_BESIDE : STAGE_LINKS_IN_JOB;
}

/* --- the earlier result ----------------------------------------------------------------------- */

char *result_dir_scratch_name(void)
{
    return g_strdup_printf(SCRATCH "%08x%08x", g_random_int(), g_random_int());
}

/* True if the directory `dir` had the first name, and has the second one now. */
static bool move_dir(const struct result_place *p, fs_ino dir, fs_ino from_parent, const char *from,
                     fs_ino to_parent, const char *to)
{
    struct volume_attr a;
    return volume_lookup(p->v, from_parent, from, &a) == 0 && a.ino == dir &&
           volume_rename(p->v, from_parent, from, to_parent, to, RENAME_NOREPLACE, p->who) == 0 &&
           volume_lookup(p->v, to_parent, to, &a) == 0 && a.ino == dir;
}

/* Removes a directory that holds nothing but a result. It is renamed first: if this coordinator is deposed, its
 * successor must not publish the directory again while it is being emptied. */
static void discard(const struct result_place *p, fs_ino parent, const char *name)
{
    g_autofree char *scratch = result_dir_scratch_name();
    struct destination old = {.path = name, .dir = parent, .name = name};
    if (volume_lookup(p->v, parent, name, &old.existing) == 0 &&
        destination_check(p->v, p->who, &old, true, NULL) == 0 &&
        move_dir(p, old.existing.ino, parent, name, parent, scratch))
        remove_dir_as(p->v, parent, scratch, p->who, UINT64_MAX);
}

/* 0: there is none. */
static fs_ino find_holder(const struct result_place *p)
{
    struct volume_attr a;
    bool found = volume_lookup(p->v, p->job_dir, HOLDER, &a) == 0 && S_ISDIR(a.mode);
    return found && a.uid == p->who->uid ? a.ino : 0;
}

static void sweep_in(const struct result_place *p, fs_ino parent, bool ended)
{
    g_autoptr(GArray) all = dir_entries(p->v, parent);
    for (guint i = 0; i < all->len; i++) {
        const char *name = g_array_index(all, struct dir_entry, i).name;
        if (g_str_has_prefix(name, SCRATCH) || (ended && strcmp(name, SPARE) == 0))
            discard(p, parent, name);
    }
}

void result_dir_sweep(const struct result_place *p, bool ended)
{
    const fs_ino holder = find_holder(p);
    sweep_in(p, p->job_dir, ended);
    if (holder)
        sweep_in(p, holder, ended);
}

bool result_dir_take_back(const struct result_place *p, fs_ino dir, fs_ino parent, const char *name)
{
    if (move_dir(p, dir, p->job_dir, SPARE, parent, name) ||
        move_dir(p, dir, p->job_dir, REPLACED, parent, name))
        return true;
    const fs_ino holder = find_holder(p);
    return holder && move_dir(p, dir, holder, REPLACED, parent, name);
}

/* An incremental job shows only the latest result that it has replaced. */
static void remove_replaced(const struct result_place *p)
{
    struct volume_attr a, hidden;
    if (volume_lookup(p->v, p->job_dir, REPLACED, &a) < 0)
        return;
    if (S_ISLNK(a.mode)) {
        (void)!volume_unlink(p->v, p->job_dir, REPLACED, p->who);
        return;
    }
    if (volume_lookup(p->v, p->job_dir, SPARE, &hidden) == 0 && hidden.ino != p->spare)
        discard(p, p->job_dir, SPARE);
    if (a.ino != p->spare || !move_dir(p, a.ino, p->job_dir, REPLACED, p->job_dir, SPARE))
        discard(p, p->job_dir, REPLACED);
}

static int open_holder(const struct result_place *p, struct volume_attr *ret)
{
    int no = volume_mkdir(p->v, p->job_dir, HOLDER, p->who, 0700, ret);
    if (no == -EEXIST)
        no = volume_lookup(p->v, p->job_dir, HOLDER, ret);
    return no == 0 && (!S_ISDIR(ret->mode) || ret->uid != p->who->uid) ? -EEXIST : no;
}

/* It goes to the holder first, so that an update keeps the last `out` as `replaced` if that fails. A result from
 * a closed place stays there: a chmod would lock out the programs that are reading it. */
static int take_from_destination(const struct result_place *p, fs_ino parent, const char *name)
{
    struct volume_attr holder, link;
    int closed = is_closed(p->v, parent);
    int no = closed < 0 ? closed : open_holder(p, &holder);
    if (no < 0)
        return no;
    if (p->update)
        discard(p, holder.ino, REPLACED);
    no = volume_rename(p->v, parent, name, holder.ino, REPLACED, RENAME_NOREPLACE, p->who);
    if (no == 0 && p->update)
        remove_replaced(p);
    if (no == 0 && closed)
        no = volume_mknod(p->v, p->job_dir, REPLACED, p->who, S_IFLNK | 0777, 0,
                          HOLDER "/" REPLACED, &link);
    else if (no == 0)
        no = volume_rename(p->v, holder.ino, REPLACED, p->job_dir, REPLACED, RENAME_NOREPLACE,
                           p->who);
    (void)!volume_rmdir(p->v, p->job_dir, HOLDER, p->who); /* if it is empty */
    return no;
}

int result_dir_put_aside(const struct result_place *p, fs_ino parent, const char *name)
{
    struct volume_attr old;
    int no = volume_lookup(p->v, parent, name, &old);
    if (no == 0)
        no = has_quota(p->v, old.ino);
    if (no)
        return no < 0 ? no : -EXDEV;
    if (parent != p->job_dir)
        return take_from_destination(p, parent, name);
    if (p->update)
        remove_replaced(p);
    return volume_rename(p->v, parent, name, parent, REPLACED, RENAME_NOREPLACE, p->who);
}
