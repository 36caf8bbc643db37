/* SPDX-License-Identifier: Apache-2.0 */
/*
 * ops.c - names and attributes: each operation decodes, calls the volume, replies. No policy.
 *
 * The volume does one mini-transaction per operation; the kernel checks permissions before it asks
 * (default_permissions). What the kernel may keep is said in kcache/kcache.h.
 */
#include <errno.h>
#include <inttypes.h>
#include <linux/capability.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>
#include "fs/acl/acl.h"
#include "fs/fuse/base/slots.h"
#include "fs/fuse/status/status_dir.h"
#include "fs/fuse/handles.h"
#include "fs/fuse/reporter.h"
#include "fs/fuse/snapdir/snapdir.h"
#include "fs/fuse/status/writeback_status.h"
#include "fs/quota/quota.h"
#include "fs/tree/tree.h"

/* All that raftfs wants, since the defaults of libfuse change with its version. channel.c adds newer ones.
 * Without POSIX_ACL the owning group would get all that an ACL's mask allows; the volume applies the umask.
 * Splicing would only add pipes, and the entries of READDIRPLUS would be asked for again at once. */
#define CAPABILITIES                                                                               \
    (FUSE_CAP_ASYNC_DIO | FUSE_CAP_ASYNC_READ | FUSE_CAP_ATOMIC_O_TRUNC |                          \
     FUSE_CAP_AUTO_INVAL_DATA | FUSE_CAP_CACHE_SYMLINKS | FUSE_CAP_DONT_MASK |                     \
     FUSE_CAP_EXPORT_SUPPORT | FUSE_CAP_IOCTL_DIR | FUSE_CAP_POSIX_ACL)
/* libfuse wants these if there are handlers for them. A mounted backup has none, so that its locks are local. */
#define LOCK_CAPABILITIES (FUSE_CAP_FLOCK_LOCKS | FUSE_CAP_POSIX_LOCKS)

static void op_init(void *userdata, struct fuse_conn_info *conn)
{
    const struct daemon *d = userdata;

    conn->max_read = d->max_read; /* libfuse wants the option to be said twice */
    conn->want = (conn->capable & CAPABILITIES) | (conn->want & LOCK_CAPABILITIES);
    conn->max_write = (unsigned)MAX_IO;
    conn->max_readahead = (unsigned)MIN(MAX_IO, KIB(d->readahead_kib));
    /* Read-ahead and RELEASE: what waits for a group that is out of reach keeps its place. */
    conn->max_background = WORKERS_MAX - WAITING_MAX;
    conn->congestion_threshold = READ_AHEADS_MAX;
    conn->time_gran = 1;
}

/* From a file handle of open_by_handle_at(2) or an NFS server the kernel knows a number only, which
 * is never used twice: it asks for "." in it, and for the ".." of directories. */
static void lookup_number(struct request *r, fuse_ino_t ino, bool parent)
{
    struct volume *v = r->d->volume;
    struct volume_ticket since = volume_ref_begin(v);
    struct volume_attr a;
    int err = synth_is(ino) ? -ESTALE : volume_getattr(v, ino, &a);

    if (err == 0 && parent) {
        err = volume_getattr(v, a.parent, &a);
        r->node = 0;
    }
    if (err == 0 && a.nlink == 0)
        err = -ESTALE;
    if (err == 0)
        (void)volume_ref(v, since, &a);
    request_entry(r, err, &a);
}

static int lookup_name(struct request *r, struct volume_attr *ret)
{
    int err = volume_lookup_ref(r->d->volume, r->dir, r->name, ret);

    if (err == 0) {
        err = rename_lookup_check(r, r->dir, r->name, ret);
        if (err)
            volume_unref(r->d->volume, ret->ino, 1);
    }
    if (err == 0) {
        invalidate_before_growth(r->d->kcache, ret);
        link_race_found(r, r->dir, r->name, ret);
    }
    if (err == -ENOENT)
        node_ids_absent(r->d->nodes, r->who.pid, r->node, r->name);
    return err;
}

static void op_lookup(fuse_req_t req, fuse_ino_t parent, const char *name)
{
    struct fuse_entry_out e = {0};
    struct volume_attr a;
    struct request r;
    int err;

    request_begin(&r, req);
    if (strcmp(name, ".") == 0 || strcmp(name, "..") == 0) {
        lookup_number(&r, parent, name[1] == '.');
        return;
    }
    if (snapdir_is(parent)) {
        snapdir_lookup(&r, parent, name);
        return;
    }
    err = synth_lookup(r.d, parent, name, &e);
    if (err == 0) {
        if (request_end(&r))
            (void)channel_reply_entry(req, &e);
        else
            synth_forget(r.d, e.nodeid, 1);
        return;
    }
    r.lasts = true;
    r.reply = REPLY_UNSEEN;
    r.dir = parent;
    r.name = name;
    if (err == -ENOENT && !synth_is(parent))
        err = lookup_name(&r, &a);
    if (err == -ENOENT && snapdir_is_named(r.d, parent, name))
        snapdir_enter(&r, parent);
    else
        request_entry(&r, err, &a);
}

static void op_forget(fuse_req_t req, fuse_ino_t ino, uint64_t n)
{
    request_forget(daemon_of(req), ino, n);
    fuse_reply_none(req);
}

static void op_forget_multi(fuse_req_t req, size_t count, struct fuse_forget_data *forgets)
{
    for (size_t i = 0; i < count; i++)
        request_forget(daemon_of(req), forgets[i].ino, forgets[i].nlookup);
    fuse_reply_none(req);
}

/* A lost file may be shorter than what was written to it, and the kernel would answer "end of file". */
static int getattr_for_read(struct request *r, fuse_ino_t ino, const struct fuse_file_info *fi,
                            struct volume_attr *ret)
{
    struct handle *h CLEANUP(handle_unref) = handle_ref(fi);
    int err = volume_getattr(r->d->volume, ino, ret);

    return h && h->file && file_is_lost(h->file) ? -EIO : err;
}

static void op_getattr(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi)
{
    struct volume_attr a;
    struct request r;
    struct fuse_attr synth;
    bool old = false;
    int err;

    request_begin(&r, req);
    threads_end_pair(r.d->threads, r.who.pid);
    if (snapdir_is(ino)) {
        snapdir_getattr(&r, ino);
        return;
    }
    if (!synth_is(ino)) {
        /* With a handle it is a read that looks for the size. Else it is stat(2), which git asks
         * for the times of what it has just written, to know later whether that was changed. */
        if (ino == FS_ROOT)
            err = status_dir_root(r.d, &a, &old);
        else
            err = fi ? getattr_for_read(&r, ino, fi, &a) : volume_stat(r.d->volume, ino, &a);
        r.lasts = fi && err == 0 ? invalidate_before_read(r.d->kcache, &a) : !old;
        if (err == 0)
            invalidate_before_growth(r.d->kcache, &a);
        r.reply = fi ? REPLY_UNSEEN : REPLY_STAT;
        request_attr(&r, err, &a);
        return;
    }
    err = synth_getattr(&r, ino, &synth);
    if (err < 0) {
        request_error(&r, err);
        return;
    }
    if (request_end(&r))
        channel_reply_attr(req, &synth, 0);
}

static void reply_setattr(struct request *r, fs_ino ino, unsigned which, int err,
                          const struct volume_attr *a)
{
    if (err && (which & VOLUME_SIZE)) /* it may take effect all the same */
        mtime_mask_forbid(r->d->kcache, ino);
    if (!err && S_ISREG(a->mode))
        invalidate_before_size_is_set(r->d->kcache, ino, a->size);
    r->reply = REPLY_SETATTR;
    request_attr(r, err, a);
}

static void op_setattr(fuse_req_t req, fuse_ino_t ino, struct stat *st UNUSED, int to_set UNUSED,
                       struct fuse_file_info *fi)
{
    struct volume_attr in, out;
    const unsigned which = fuse_setattr_decode((const void *)(channel_request() + 1), &in);
    struct handle *h CLEANUP(handle_unref) = fi && (which & VOLUME_SIZE) ? handle_ref(fi) : NULL;
    struct request r;
    struct fuse_attr synth;
    int err;

    if (!request_begin_change(&r, req))
        return;
    if (synth_is(ino)) { /* `echo kill > ctl` truncates first: nothing to do */
        err = synth_getattr(&r, ino, &synth);
        if (err < 0) {
            request_error(&r, err);
            return;
        }
        if (request_end(&r))
            channel_reply_attr(req, &synth, 0);
        return;
    }
    if ((which & VOLUME_MODE) && (in.mode & S_ISGID))
        permission_prepare_setgid(&r);
    if (h) { /* ftruncate(2) */
        reply_setattr(&r, ino, which, volume_file_setattr(h->file, &r.who, which, &in, &out), &out);
        return;
    }
    r.who.is_writer = barrier_join_writes(&r.barrier);
    err = permission_check_setattr(&r, ino, which, &in);
    if (err == 0)
        err = volume_setattr(r.d->volume, ino, &r.who, which, &in, &out);
    reply_setattr(&r, ino, which, err, &out);
}

static void op_readlink(fuse_req_t req, fuse_ino_t ino)
{
    char target[FS_SYMLINK_MAX + 1];
    struct request r;

    request_begin(&r, req);
    int err = snapdir_is(ino) ? snapdir_readlink(r.d, ino, target)
                              : volume_readlink(r.d->volume, ino, target);
    if (err < 0) {
        request_error(&r, err);
        return;
    }
    if (request_end(&r))
        (void)fuse_reply_readlink(req, target);
}

/* A synthetic name cannot be made, renamed onto or linked over. */
static bool taken(struct request *r, fuse_ino_t dir, const char *name)
{
    return synth_exists(r->d, dir, name) || snapdir_exists(r->d, dir, name);
}

static void make(fuse_req_t req, fuse_ino_t parent, const char *name, mode_t mode, dev_t rdev,
                 const char *target)
{
    struct volume_attr a;
    struct request r;
    int err = -EEXIST;

    if (!request_begin_change(&r, req))
        return;
    if (snapdir_is(parent)) {
        snapdir_mkdir(&r, parent, name);
        return;
    }
    r.dir = parent;
    r.name = name;
    if (mode & S_ISGID)
        permission_prepare_setgid(&r);
    struct volume_ticket since = volume_ref_begin(r.d->volume);
    if (taken(&r, parent, name))
        err = -EEXIST;
    else if (S_ISDIR(mode))
        err = volume_mkdir(r.d->volume, parent, name, &r.who, mode, &a);
    else
        err = volume_mknod(r.d->volume, parent, name, &r.who, mode, (uint32_t)rdev, target, &a);
    if (err == 0)
        (void)volume_ref(r.d->volume, since, &a);
    if (err == 0 && S_ISDIR(mode))
        attr_cache_mkdir(r.d->kcache, &a);
    request_entry(&r, err, &a);
}

static void op_mknod(fuse_req_t req, fuse_ino_t parent, const char *name, mode_t mode, dev_t rdev)
{
    make(req, parent, name, mode, rdev, NULL);
}

static void op_mkdir(fuse_req_t req, fuse_ino_t parent, const char *name, mode_t mode)
{
    make(req, parent, name, (mode & ~(mode_t)S_IFMT) | S_IFDIR, 0, NULL);
}

static void op_symlink(fuse_req_t req, const char *target, fuse_ino_t parent, const char *name)
{
    make(req, parent, name, S_IFLNK | 0777, 0, target);
}

static void op_unlink(fuse_req_t req, fuse_ino_t parent, const char *name)
{
    struct request r;
    int err = synth_is(parent) ? -EPERM : 0; /* of a synthetic file: it goes with its directory */

    if (!request_begin_change(&r, req))
        return;
    threads_end_pair(r.d->threads, r.who.pid);
    permission_prepare_sticky(&r);
    err = err ?: barrier_wait(&r.barrier, &r);
    struct unlink *u = link_race_unlink_begin(&r, parent, name);
    if (err == 0 && !taken(&r, parent, name)) {
        err = volume_unlink(r.d->volume, parent, name, &r.who);
        if (err == 0)
            reporter_removed(&r, REMOVED_FILE, parent, name);
    }
    if (err == 0)
        node_ids_removed(r.d->nodes, r.node, name);
    request_error(&r, err);
    link_race_unlink_end(u);
}

static void op_rmdir(fuse_req_t req, fuse_ino_t parent, const char *name)
{
    struct request r;

    if (!request_begin_change(&r, req))
        return;
    if (snapdir_is(parent)) {
        request_error(&r, snapdir_rmdir(&r, parent, name));
        return;
    }
    permission_prepare_sticky(&r);
    int err = barrier_wait(&r.barrier, &r) ?: volume_rmdir(r.d->volume, parent, name, &r.who);
    if (err == 0) {
        reporter_removed(&r, REMOVED_DIRECTORY, parent, name);
        node_ids_removed(r.d->nodes, r.node, name);
    }
    request_error(&r, err == -ENOENT && taken(&r, parent, name) ? -EPERM : err);
}

static void op_rename(fuse_req_t req, fuse_ino_t parent, const char *name, fuse_ino_t new_parent,
                      const char *new_name, unsigned flags)
{
    struct request r;
    int err;

    if (slot_is_repeated()) /* it changes nothing more, so no fence applies */
        request_begin(&r, req);
    else if (!request_begin_change(&r, req))
        return;
    threads_end_pair(r.d->threads, r.who.pid);
    if (taken(&r, parent, name) || taken(&r, new_parent, new_name)) {
        request_error(&r, -EPERM);
        return;
    }
    /* The names do not show whether a job was submitted, too. */
    const bool submits = !slot_is_repeated() && spec_named(r.d, new_parent, new_name);
    struct rename_attempt *attempt = submits ? NULL : slot_rename_attempt();
    /* While the caller surely lives: later its pid may be another's. */
    const struct volume_caller submitter = submits ? request_submitter(&r) : r.who;
    permission_prepare_sticky(&r);
    err = slot_is_repeated() ? 0 : barrier_wait(&r.barrier, &r);
    struct unlink *u = link_race_unlink_begin(&r, new_parent, new_name);
    err = err ?: rename_recorded(r.d->volume, parent, name, new_parent, new_name, flags, &r.who, attempt);
    if (err == 0) {
        barrier_note_success(&r.barrier);
        reporter_renamed(&r, parent, name, new_parent, new_name, flags & RENAME_EXCHANGE);
        spec_renamed(r.d, parent, name, new_parent, new_name, &submitter);
    }
    if (request_end(&r)) {
        if (err == 0 && (!attempt || rename_attempt_note(attempt)))
            node_ids_renamed(r.d->nodes, r.node, name, channel_nodes().new_parent, new_name,
                             flags & RENAME_EXCHANGE);
        (void)fuse_reply_err(req, -err);
    }
    link_race_unlink_end(u);
}

static void op_link(fuse_req_t req, fuse_ino_t ino, fuse_ino_t parent, const char *name)
{
    struct volume_attr a;
    struct request r;
    int err = -EPERM;

    if (!request_begin_change(&r, req))
        return;
    threads_end_pair(r.d->threads, r.who.pid);
    r.dir = parent;
    r.name = name;
    struct volume_ticket since = volume_ref_begin(r.d->volume);
    if (taken(&r, parent, name))
        err = -EEXIST;
    else if (!synth_is(ino))
        err = link_race_link(&r, ino, parent, name, &a);
    if (err == 0)
        (void)volume_ref(r.d->volume, since, &a);
    request_entry(&r, err, &a);
}

static uint32_t caller_uid(void *request)
{
    struct request *r = request;

    request_identify(r);
    return r->who.uid;
}

static void op_statfs(fuse_req_t req, fuse_ino_t ino)
{
    struct statvfs st = {0};
    struct request r;
    int err;

    request_begin(&r, req);
    err = quota_statfs(r.d->volume, synth_is(ino) ? FS_ROOT : ino, caller_uid, &r, &st);
    if (err < 0) {
        request_error(&r, err);
        return;
    }
    if (request_end(&r))
        (void)fuse_reply_statfs(req, &st);
}

/* --- extended attributes --- */

static void allow_quota_admin(struct request *r, const char *name)
{
    if (!quota_is_xattr(name))
        return;
    request_identify(r);
    if (caller_may_administer(&r->who))
        r->who.granted |= CAP_BIT(CAP_SYS_ADMIN);
}

static void op_setxattr(fuse_req_t req, fuse_ino_t ino, const char *name, const char *value,
                        size_t size, int flags)
{
    struct request r;

    request_begin(&r, req);
    if (writeback_status_is_xattr(name)) {
        request_identify(&r);
        request_error(&r, writeback_status_command(r.d->volume, &r.who, bytes_of(value, size)));
        return;
    }
    allow_quota_admin(&r, name);
    int err = synth_is(ino) ? -EOPNOTSUPP : permission_check_acl(&r, ino, name);
    err = err ?: request_keep_order(&r, acl_kind_of(name) == ACL_KIND_ACCESS);
    request_error(&r,
                  err ? err : volume_setxattr(r.d->volume, ino, name, value, size, flags, &r.who));
}

static void reply_xattr(struct request *r, int64_t n, const void *p, size_t size)
{
    if (n < 0) {
        request_error(r, (int)n);
        return;
    }
    if (!request_end(r))
        return;
    if (size == 0)
        (void)fuse_reply_xattr(r->req, (size_t)n);
    else
        (void)fuse_reply_buf(r->req, p, (size_t)n);
}

/* `getfattr -n raftfs.requests`: what the mount asked of the cluster so far. Not in any list. */
static int64_t tell_requests(struct volume *v, char *p, size_t size)
{
    struct volume_requests n;
    char text[64];
    volume_get_requests(v, &n);
    int len = snprintf(text, sizeof(text), "reads=%" PRIu64 " writes=%" PRIu64, n.reads, n.writes);
    if (size && size < (size_t)len)
        return -ERANGE;
    if (size)
        memcpy(p, text, (size_t)len);
    return len;
}

/* `getfattr -n raftfs.asked`: what the kernel asked of the mount so far, but for open directories and
 * what it has forgotten. For tests. */
static int64_t tell_asked(const struct daemon *d, char *p, size_t size)
{
    char text[32];
    int len =
        snprintf(text, sizeof(text), "%" PRIu64, __atomic_load_n(&d->asked, __ATOMIC_RELAXED));
    if (size && size < (size_t)len)
        return -ERANGE;
    if (size)
        memcpy(p, text, (size_t)len);
    return len;
}

/* `getfattr -n raftfs.kept FILE`: whether the kernel keeps its attributes now. For tests. */
static int64_t tell_kept(struct kcache *k, fuse_ino_t ino, char *p, size_t size)
{
    if (size)
        *p = attr_cache_has(k, ino) ? '1' : '0';
    return 1;
}

static void op_getxattr(fuse_req_t req, fuse_ino_t ino, const char *name, size_t size)
{
    struct request r;
    int64_t n;

    request_begin(&r, req);
    size = MIN(size, MAX_IO);
    void *p = size ? request_buffer() : NULL;
    if (strcmp(name, "raftfs.requests") == 0)
        n = tell_requests(r.d->volume, p, size);
    else if (strcmp(name, "raftfs.asked") == 0)
        n = tell_asked(r.d, p, size);
    else if (strcmp(name, "raftfs.kept") == 0)
        n = tell_kept(r.d->kcache, ino, p, size);
    else if (snapdir_is(ino))
        n = snapdir_getxattr(r.d, ino, name, p, size);
    else if (ino == FS_ROOT && acl_kind_of(name) == ACL_KIND_ACCESS)
        n = status_dir_root_acl(r.d, p, size);
    else
        n = synth_is(ino) ? -ENODATA : volume_getxattr(r.d->volume, ino, name, p, size);
    reply_xattr(&r, n, p, size);
}

static void op_listxattr(fuse_req_t req, fuse_ino_t ino, size_t size)
{
    char *names = request_buffer();
    struct request r;
    int64_t n;

    request_begin(&r, req);
    if (snapdir_is(ino))
        n = snapdir_listxattr(r.d, ino, names, MAX_IO);
    else
        n = synth_is(ino) ? 0 : volume_listxattr(r.d->volume, ino, names, MAX_IO);
    /* The capabilities come from /proc, so they are read only if they may matter. */
    if (n > 0 && memmem(names, (size_t)n, "trusted.", 8)) {
        request_identify(&r);
        if (!caller_may_list_trusted(&r.who))
            n = xattr_list_hide_trusted(names, n);
    }
    reply_xattr(&r, size && n > (int64_t)size ? -ERANGE : n, names, size);
}

static void op_removexattr(fuse_req_t req, fuse_ino_t ino, const char *name)
{
    struct request r;

    request_begin(&r, req);
    allow_quota_admin(&r, name);
    int err = synth_is(ino) ? -ENODATA : permission_check_acl(&r, ino, name);
    err = err ?: request_keep_order(&r, false);
    request_error(&r, err ? err : volume_removexattr(r.d->volume, ino, name, &r.who));
}

const struct fuse_lowlevel_ops *daemon_ops(void)
{
    static struct fuse_lowlevel_ops ops = {
        .init = op_init,
        .lookup = op_lookup,
        .forget = op_forget,
        .forget_multi = op_forget_multi,
        .getattr = op_getattr,
        .setattr = op_setattr,
        .readlink = op_readlink,
        .mknod = op_mknod,
        .mkdir = op_mkdir,
        .symlink = op_symlink,
        .unlink = op_unlink,
        .rmdir = op_rmdir,
        .rename = op_rename,
        .link = op_link,
        .statfs = op_statfs,
        .setxattr = op_setxattr,
        .getxattr = op_getxattr,
        .listxattr = op_listxattr,
        .removexattr = op_removexattr,
    };

    ops_file_fill(&ops);
    ops_lock_fill(&ops);
    return &ops;
}
