/* SPDX-License-Identifier: Apache-2.0 */
/* Attributes and extended attributes. A guest's kernel caches none, and asks for each when it needs
 * it. */
#include <linux/limits.h>
#include <unistd.h>
#include "cluster/base/clock.h"
#include "fs/acl/acl.h"
#include "fs/fuse_attr.h"
#include "fs/guest/impl.h"
#include "fs/guest/permissions.h"
#include "fs/quota/quota.h"

#define COMMITS_WAIT_MS 500 /* with the time between two polls, less than a second */

static void answer_attr(struct op *r, const struct volume_attr *a)
{
    const struct fuse_attr_out out = {.attr = fuse_attr_of(a)};

    op_answer(r, &out, sizeof(out));
}

void op_answer_entry(struct op *r, const struct volume_attr *a)
{
    const struct fuse_entry_out out = {.nodeid = a->ino, .attr = fuse_attr_of(a)};

    inode_found(r, a);
    op_answer(r, &out, sizeof(out));
}

void op_answer_made(struct op *r, const struct volume_attr *a)
{
    (void)volume_ref(r->volume, r->since, a);
    op_answer_entry(r, a);
}

int op_getattr(struct op *r)
{
    bool reads = r->in.getattr.getattr_flags & FUSE_GETATTR_FH;
    struct volume_attr a;
    /* With a handle, a read wants the size. Otherwise it is stat(2), which flushes so that the
     * times are final. */
    int rc = reads ? volume_getattr(r->volume, r->ino, &a) : volume_stat(r->volume, r->ino, &a);

    if (rc == 0)
        answer_attr(r, &a);
    return rc;
}

int op_statx(struct op *r)
{
    struct volume_attr a;
    int rc = volume_stat(r->volume, r->ino, &a);

    if (rc)
        return rc;
    const struct fuse_attr_out attr = {.attr = fuse_attr_of(&a)};
    const struct statx_reply out = statx_reply_of(&attr, a.btime_ns);
    op_answer(r, &out, sizeof(out));
    return 0;
}

static bool is_usable(struct op *r, uint64_t nodeid)
{
    fs_ino ino;

    r->searched = 0;
    return inode_is_open(r->guest, nodeid) && inode_find(r, nodeid, &ino) == 0;
}

/* Written data that is still buffered on this node shows in the mtime only. */
static struct guest_stamp stamp_of_all_changes(struct op *r, fs_ino ino)
{
    struct volume_attr a;

    if (volume_getattr(r->volume, ino, &a) < 0)
        return (struct guest_stamp){0};
    const uint64_t state[] = {a.data_version, a.size, a.mtime_ns};
    return (struct guest_stamp){siphash24(&r->guest->owners, bytes_of(state, sizeof(state))) | 1,
                                a.size};
}

int op_stamps(struct op *r)
{
    const uint64_t until_ns = clock_deadline(COMMITS_WAIT_MS);
    bool by_others = false;
    uint64_t nodeid;

    if (r->data.n % sizeof(nodeid) || r->data.n > GUEST_STAMPS_MAX * sizeof(nodeid))
        return -EINVAL;
    for (size_t at = 0; at < r->data.n; at += sizeof(nodeid)) {
        memcpy(&nodeid, r->data.p + at, sizeof(nodeid));
        struct guest_stamp stamp = {0};
        inode_note_poll(r->guest, nodeid);
        if (nodeid == GUEST_BY_OTHERS)
            by_others = true;
        else if (by_others && is_usable(r, nodeid))
            stamp.stamp =
                stamps_get(r->guest->all->stamps, nodeid, r->guest->id, until_ns, &stamp.size);
        else if (!by_others && is_usable(r, nodeid))
            stamp = stamp_of_all_changes(r, nodeid);
        op_answer(r, &stamp, sizeof(stamp));
    }
    return 0;
}

/* --- setattr ------------------------------------------------------------------------------------ */

/* The guest's kernel has made the check, but perhaps against a former owner. It alone knows the caller's groups, so what
 * depends on them is left to it. */
static int check_owner(struct op *r, unsigned which, const struct volume_attr *want)
{
    struct volume_attr now;

    if (r->head.gid != GUEST_CHECK_OWNER)
        return 0;
    int rc = volume_getattr(r->volume, r->ino, &now);
    if (rc || now.uid == r->who.uid || acl_check_setattr(&now, &r->who, which, want) != -EPERM)
        return rc;
    const struct guest_owner owner = {now.uid, now.gid};
    op_answer(r, &owner, sizeof(owner));
    return -GUEST_NOT_OWNER;
}

static int may_set(struct op *r, unsigned which, struct volume_attr *want, bool opened)
{
    struct volume_attr now;

    if (!r->rights->one_user)
        return check_owner(r, which, want);
    int rc = volume_getattr(r->volume, r->ino, &now);
    return rc ? rc : permissions_setattr(r->volume, &now, &r->who, which, want, opened);
}

int op_setattr(struct op *r)
{
    const struct fuse_setattr_in *in = &r->in.setattr;
    const uint32_t truncates = FATTR_SIZE | FATTR_KILL_SUIDGID; /* a chown does it for everybody */
    struct volume_attr want;
    unsigned which = fuse_setattr_decode(in, &want);
    bool opened = (which & VOLUME_SIZE) && (in->valid & FATTR_FH);
    struct handle *h CLEANUP(handle_unref) = NULL; /* of an ftruncate(2) */
    int rc = opened ? handle_find(r, in->fh, O_WRONLY, &h) : 0;

    want.mode &= 07777;
    if (rc == 0 && opened && !h->file)
        rc = -EISDIR;
    if (rc == 0)
        rc = may_set(r, which, &want, opened);
    if (rc == 0)
        rc = privilege_may_set(r, which, &want);
    if (rc == 0 && (which & VOLUME_SIZE))
        rc = privilege_drop(r);
    if (rc)
        return rc;
    op_take_verdict(r, CAP_FSETID, (in->valid & truncates) != truncates);
    struct volume_attr a;
    rc = opened ? volume_file_setattr(h->file, &r->who, which, &want, &a)
                : volume_setattr(r->volume, r->ino, &r->who, which, &want, &a);
    if (which & VOLUME_SIZE)
        stamps_note_change(r->guest->all->stamps, r->ino, r->guest->id);
    if (rc == 0)
        answer_attr(r, &a);
    return opened ? handle_keep_loss(r, h, rc) : rc;
}

/* --- the rest ----------------------------------------------------------------------------------- */

int op_readlink(struct op *r)
{
    char target[FS_SYMLINK_MAX + 1];
    int rc = volume_readlink(r->volume, r->ino, target);

    if (rc == 0)
        op_answer(r, target, strlen(target));
    return rc;
}

int op_access(struct op *r)
{
    int mask = (int)(r->in.access.mask & (R_OK | W_OK | X_OK));

    return r->rights->read_only && (mask & W_OK) ? -EROFS : op_may(r, r->ino, mask);
}

static uint32_t caller_uid(void *op)
{
    return ((const struct op *)op)->who.uid;
}

int op_statfs(struct op *r)
{
    struct statvfs s;
    bool found = inode_find(r, r->head.nodeid, &r->ino) == 0;
    int rc =
        found ? quota_statfs(r->volume, r->ino, caller_uid, r, &s) : volume_statfs(r->volume, &s);

    if (rc)
        return rc;
    const struct fuse_statfs_out out = {.st = {.blocks = s.f_blocks,
                                               .bfree = s.f_bfree,
                                               .bavail = s.f_bavail,
                                               .files = s.f_files,
                                               .ffree = s.f_ffree,
                                               .bsize = (uint32_t)s.f_bsize,
                                               .namelen = (uint32_t)s.f_namemax,
                                               .frsize = (uint32_t)s.f_frsize}};
    op_answer(r, &out, sizeof(out));
    return 0;
}

/* --- extended attributes ------------------------------------------------------------------------ */

static int may_xattr(struct op *r, bool change)
{
    struct volume_attr a;

    if (!r->rights->one_user)
        return change && acl_kind_of(r->name)
                   ? check_owner(r, VOLUME_MODE, &(struct volume_attr){0})
                   : 0;
    int rc = volume_getattr(r->volume, r->ino, &a);
    return rc ? rc : permissions_xattr(r->volume, &a, &r->who, r->name, change);
}

int op_setxattr(struct op *r)
{
    const struct fuse_setxattr_in *in = &r->in.setxattr;
    int rc = in->size == r->data.n ? may_xattr(r, true) : -EINVAL;

    if (rc == 0)
        rc = privilege_may_xattr(r, false);
    op_take_verdict(r, CAP_FSETID, !(in->flags & GUEST_XATTR_KILL_SGID));
    if (in->flags & GUEST_XATTR_KILL_SGID) /* the kernel knows that it is not in the file's group */
        r->who.possible_groups = NULL;
    return rc ? rc
              : volume_setxattr(r->volume, r->ino, r->name, r->data.p, r->data.n,
                                (int)(in->flags & ~GUEST_XATTR_KILL_SGID), &r->who);
}

int op_removexattr(struct op *r)
{
    int rc = may_xattr(r, true);

    if (rc == 0)
        rc = privilege_may_xattr(r, true);
    return rc ? rc : volume_removexattr(r->volume, r->ino, r->name, &r->who);
}

/* `size` 0 asks for the length. */
static int answer_xattr(struct op *r, int64_t n, const void *p, uint32_t size)
{
    const struct fuse_getxattr_out length = {.size = (uint32_t)n};

    if (n < 0)
        return (int)n;
    if (size == 0)
        op_answer(r, &length, sizeof(length));
    else if (n > size)
        return -ERANGE;
    else
        op_answer(r, p, (size_t)n);
    return 0;
}

int op_getxattr(struct op *r)
{
    uint32_t size = MIN(r->in.getxattr.size, XATTR_SIZE_MAX);
    int rc = may_xattr(r, false);

    if (rc)
        return rc;
    uint8_t *value = g_malloc(XATTR_SIZE_MAX);
    int64_t n = volume_getxattr(r->volume, r->ino, r->name, value, size);
    rc = answer_xattr(r, n, value, size);
    g_free(value);
    return rc;
}

int op_listxattr(struct op *r)
{
    char *names = g_malloc(XATTR_LIST_MAX);
    int64_t n = volume_listxattr(r->volume, r->ino, names, XATTR_LIST_MAX);

    if (n > 0 && !capable_on_mount(&r->who, CAP_SYS_ADMIN))
        n = xattr_list_hide_trusted(names, n);
    int rc = answer_xattr(r, n, names, r->in.getxattr.size);
    g_free(names);
    return rc;
}
