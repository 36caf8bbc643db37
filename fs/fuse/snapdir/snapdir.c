/* SPDX-License-Identifier: Apache-2.0 */
#include "fs/fuse/snapdir/snapdir.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/fuse.h>
#include <stdatomic.h>
#include <unistd.h>
#include "cluster/base/log.h"
#include "cluster/base/proto/snapshot.h"
#include "fs/acl/acl.h"
#include "fs/fuse/base/caller.h"
#include "fs/saved/records.h"

/* For how many seconds the kernel may cache: */
#define CONTENTS_TIMEOUT 86400 /* seconds, for all that is in a snapshot */
#define SNAPDIR_TIMEOUT  1     /* .snap, which a mount with another name for it may hide */

#define DELETERS ARRAY_LEN((struct saved_snapdir){0}.deleters)

struct snapdir {
    const char *name;
    struct saved_snapdir *record;
    struct snapdir_nodes *nodes;
};

struct snapdir *snapdir_create(struct daemon *d, const char *name, struct evictor *evictor)
{
    struct snapdir *s = g_new(struct snapdir, 1);

    *s = (struct snapdir){
        .name = name,
        .record = saved_inherit_one(d->saved, SAVED_SNAPDIR),
        .nodes = snapdir_nodes_create(d->saved, SNAPDIR_NODES_MAX, evictor_add, evictor)};
    while (!s->record->generation)
        s->record->generation = g_random_int();
    return s;
}

void snapdir_destroy(struct snapdir *s)
{
    if (s)
        snapdir_nodes_destroy(s->nodes);
    g_free(s);
}

/* --- nodes --- */

/* A node for the length of one operation. */
struct place {
    struct snapdir_key key;
    struct volume *snapshot; /* NULL: it is a .snap */
};

static int place_init(const struct daemon *d, fuse_ino_t node, struct place *ret)
{
    int err = snapdir_nodes_find(d->snapdir->nodes, node, &ret->key);

    return err || !ret->key.snapshot ? err
                                     : volume_at(d->volume, ret->key.snapshot, &ret->snapshot);
}

static void place_finish_p(struct place *p)
{
    volume_release(p->snapshot);
}

/* The kernel must let an ordinary user who has mounted write to the root's .snap, whoever owns that. */
static bool admits_mounter(struct snapdir_key key)
{
    return !key.snapshot && key.ino == FS_ROOT && geteuid() != 0;
}

/* The times tell an NFS client whether its listing is still valid. */
static int read_snapdir_attr(struct volume *v, const struct volume_attr *dir,
                             struct volume_attr *ret)
{
    uint64_t changed_ns;
    int err = volume_snapshots_changed(v, &changed_ns);

    if (err)
        return err;
    volume_snapdir_attr(dir, ret);
    ret->atime_ns = ret->mtime_ns = ret->ctime_ns = changed_ns ? changed_ns : dir->btime_ns;
    return 0;
}

static int read_attr(const struct daemon *d, struct snapdir_key key, struct volume_attr *ret)
{
    struct volume *v = NULL;
    struct volume_attr a;
    int err = key.snapshot ? volume_at(d->volume, key.snapshot, &v) : 0;

    if (err == 0)
        err = volume_getattr(v ? v : d->volume, key.ino, &a);
    volume_release(v);
    if (err == 0 && a.nlink == 0) /* a removed directory, whose permissions are not all known */
        err = -ESTALE;
    if (err == 0 && key.snapshot)
        *ret = a;
    else if (err == 0)
        err = read_snapdir_attr(d->volume, &a, ret);
    if (err == 0 && admits_mounter(key) && a.uid != geteuid())
        ret->mode |= S_IRWXG; /* the mask */
    return err;
}

/* Whether the caller could reach `dir` then. Its groups are read only if they matter. r NULL: everybody. */
static int check_ancestors(const struct daemon *d, struct request *r, uint64_t number, fs_ino dir)
{
    struct volume *snapshot;
    int err = volume_at(d->volume, number, &snapshot);

    if (err)
        return err;
    if (r)
        request_identify(r);
    err = volume_ancestors_access(snapshot, dir, r ? &r->who : NULL, false);
    if (err == -EACCES && r && caller_acts_as((pid_t)r->who.pid, r->who.uid)) {
        if (!r->groups)
            request_groups(r);
        err = volume_ancestors_access(snapshot, dir, &r->who, true);
    }
    volume_release(snapshot);
    return err;
}

/* Whether the kernel must ask for its attributes each time that somebody enters it. Those of a .snap say who may.
 * Those of .snap/NAME are refused to whoever may not, unless it is open to all. */
static bool is_guarded(const struct daemon *d, struct snapdir_key key)
{
    return !key.snapshot ||
           (key.ino == key.top && check_ancestors(d, NULL, key.snapshot, key.top) != 0);
}

/* Returns its timeout. */
static uint64_t to_attr(const struct daemon *d, struct snapdir_key key, const struct volume_attr *a,
                        struct fuse_attr *ret)
{
    *ret = fuse_attr_of(a);
    ret->ino = ino_in_snapshot(key.ino, key.snapshot);
    return is_guarded(d, key) ? 0 : CONTENTS_TIMEOUT;
}

/* Takes over the lookup that e counts. */
static void reply_entry(struct request *r, const struct fuse_entry_out *e)
{
    bool sent = request_end(r) && channel_reply_entry(r->req, e) != -ENOENT;

    if (!sent && e->nodeid)
        request_forget(r->d, e->nodeid, 1);
}

static void reply_node(struct request *r, struct snapdir_key key, const struct volume_attr *a,
                       uint64_t timeout)
{
    const struct snapdir *s = r->d->snapdir;
    struct fuse_entry_out e = {.nodeid = snapdir_nodes_enter(s->nodes, key),
                               .generation = s->record->generation,
                               .entry_valid = timeout};

    e.attr_valid = to_attr(r->d, key, a, &e.attr);
    reply_entry(r, &e);
}

/* Replies with a .snap, or with its directory as it is in a snapshot. The name of a snapshot is never cached: the
 * kernel counts a timeout from whenever it gets to the reply, so no take could wait it out. */
static void reply_directory(struct request *r, struct snapdir_key key)
{
    struct volume_attr a;
    int err = read_attr(r->d, key, &a);

    if (err)
        request_error(r, err == -ESTALE ? -ENOENT : err);
    else
        reply_node(r, key, &a, key.snapshot ? 0 : SNAPDIR_TIMEOUT);
}

void snapdir_forget(struct daemon *d, fuse_ino_t node, uint64_t lookups)
{
    snapdir_nodes_forget(d->snapdir->nodes, node, lookups);
}

uint64_t snapdir_st_ino(struct daemon *d, fuse_ino_t node)
{
    struct snapdir_key key;

    if (snapdir_nodes_find(d->snapdir->nodes, node, &key))
        return node;
    return ino_in_snapshot(key.ino, key.snapshot);
}

/* --- .snap in a live directory --- */

bool snapdir_is_named(const struct daemon *d, fuse_ino_t dir, const char *name)
{
    return strcmp(name, d->snapdir->name) == 0 && !synth_is(dir);
}

bool snapdir_exists(const struct daemon *d, fuse_ino_t dir, const char *name)
{
    struct volume_attr a;

    return snapdir_is_named(d, dir, name) && volume_lookup(d->volume, dir, name, &a) == -ENOENT;
}

void snapdir_enter(struct request *r, fs_ino dir)
{
    reply_directory(r, (struct snapdir_key){.root = r->node, .ino = dir});
}

/* --- recursive deletions --- */

/* find -delete and others call rmdir on a directory even if they could not empty it. That must not remove a
 * snapshot, so the threads that have tried to delete something in one are remembered. */
static uint64_t deleter_mark(uint32_t thread, uint64_t snapshot)
{
    return snapshot << 32 | thread;
}

static void note_deleter(struct snapdir *s, uint32_t thread, fuse_ino_t dir)
{
    struct snapdir_key key;

    if (snapdir_nodes_find(s->nodes, dir, &key) == 0 && key.snapshot)
        s->record->deleters[thread % DELETERS] = deleter_mark(thread, key.snapshot);
}

/* True only once for each attempt, because thread IDs are reused. */
static bool take_deleter(struct snapdir *s, uint32_t thread, uint64_t snapshot)
{
    uint64_t mark = deleter_mark(thread, snapshot);

    return atomic_compare_exchange_strong(&s->record->deleters[thread % DELETERS], &mark, 0);
}

/* --- requests without a handler --- */

/* The errno of the reply, or 0 for success; -1: the request has a handler. */
static int fixed_reply(const struct fuse_in_header *h)
{
    const void *in = h + 1;

    if (h->opcode == FUSE_RENAME || h->opcode == FUSE_RENAME2)
        if (snapdir_is(((const struct fuse_rename_in *)in)->newdir))
            return EROFS;
    if (!snapdir_is(h->nodeid)) /* EXDEV makes programs copy the file instead */
        return h->opcode == FUSE_LINK && snapdir_is(((const struct fuse_link_in *)in)->oldnodeid)
                   ? EXDEV
                   : -1;
    switch (h->opcode) {
    case FUSE_CREATE:
    case FUSE_LINK:
    case FUSE_MKNOD:
    case FUSE_REMOVEXATTR:
    case FUSE_RENAME:
    case FUSE_RENAME2:
    case FUSE_SETATTR:
    case FUSE_SETXATTR:
    case FUSE_SYMLINK:
    case FUSE_UNLINK:
        return EROFS;
    case FUSE_FLUSH:
    case FUSE_FSYNC:
    case FUSE_FSYNCDIR:
    case FUSE_GETLK:
        return 0;
    case FUSE_SETLK:
    case FUSE_SETLKW: /* no exclusive lock is granted, so shared ones need no record */
        return ((const struct fuse_lk_in *)in)->lk.type == F_WRLCK ? ENOLCK : 0;
    }
    return -1;
}

bool snapdir_intercept(const struct daemon *d, const struct fuse_in_header *h)
{
    int error = fixed_reply(h);

    if ((h->opcode == FUSE_UNLINK || h->opcode == FUSE_RMDIR) && snapdir_is(h->nodeid))
        note_deleter(d->snapdir, h->pid, h->nodeid);
    if (error < 0)
        return false;
    struct {
        struct fuse_out_header h;
        struct fuse_lk_out unlocked;
    } m = {{.error = -error, .unique = h->unique}, {.lk.type = F_UNLCK}};
    m.h.len = h->opcode == FUSE_GETLK ? sizeof(m) : sizeof(m.h);
    (void)!write(fuse_session_fd(d->session), &m, m.h.len); /* it fails if the caller is gone */
    return true;
}

/* --- names --- */

static void lookup_diff(struct request *r, fs_ino dir, const char *name)
{
    struct fuse_entry_out e;
    struct synth_node node;
    int err = snapdir_diff_lookup(r->d->volume, dir, name, &node);

    if (err) {
        request_error(r, err);
        return;
    }
    synth_enter(r->d, &r->d->overlays[OVERLAY_DIFFS], dir, &node, &e);
    reply_entry(r, &e);
}

static void lookup_snapshot(struct request *r, fuse_ino_t snapdir, fs_ino dir, const char *name)
{
    struct snapshot_info s;
    int err = volume_find_snapshot(r->d->volume, name, &s);

    if (err)
        request_error(r, err);
    else
        reply_directory(r, (struct snapdir_key){snapdir, s.number, dir, dir});
}

static void lookup_file(struct request *r, const struct place *dir, const char *name)
{
    struct volume_attr a;
    int err = volume_lookup(dir->snapshot, dir->key.ino, name, &a);

    if (err == 0)
        reply_node(r, (struct snapdir_key){dir->key.root, dir->key.snapshot, a.ino, dir->key.top},
                   &a, CONTENTS_TIMEOUT);
    else if (err == -ENOENT)
        reply_entry(r, &(struct fuse_entry_out){.entry_valid = CONTENTS_TIMEOUT});
    else
        request_error(r, err);
}

void snapdir_lookup(struct request *r, fuse_ino_t dir, const char *name)
{
    struct place p CLEANUP(place_finish) = {0};
    int err = place_init(r->d, dir, &p);

    if (err)
        request_error(r, err);
    else if (p.snapshot)
        lookup_file(r, &p, name);
    else if (strstr(name, ".."))
        lookup_diff(r, p.key.ino, name);
    else
        lookup_snapshot(r, dir, p.key.ino, name);
}

/* Before a mkdir or rmdir. Only the root's .snap allows them, or copying a tree that has a real .snap would take and
 * remove snapshots of the whole filesystem. */
static int check_change(struct request *r, fuse_ino_t node)
{
    struct snapdir_key key;
    int err = snapdir_nodes_find(r->d->snapdir->nodes, node, &key);

    if (err)
        return err;
    if (key.snapshot)
        return -EROFS;
    request_identify(r);
    if (!caller_may_administer(&r->who))
        return -EPERM;
    if (key.ino == FS_ROOT)
        return 0;
    log_limited(LOG_WARN, "snapdir",
                "take and remove snapshots in the %s of the mount point, or with raftfsctl",
                r->d->snapdir->name);
    return -EPERM;
}

void snapdir_mkdir(struct request *r, fuse_ino_t dir, const char *name)
{
    struct snapshot_info s;
    int err = check_change(r, dir);

    if (err == 0)
        err = volume_take_snapshot(r->d->volume, name, SNAPSHOT_MANUAL, &s);
    if (err)
        request_error(r, err);
    else
        reply_directory(r, (struct snapdir_key){dir, s.number, FS_ROOT, FS_ROOT});
}

int snapdir_rmdir(struct request *r, fuse_ino_t dir, const char *name)
{
    struct snapshot_info s;
    int err = check_change(r, dir);

    if (err == 0 && volume_find_snapshot(r->d->volume, name, &s) == 0 &&
        take_deleter(r->d->snapdir, (uint32_t)fuse_req_ctx(r->req)->pid, s.number))
        err = -ENOTEMPTY;
    return err ? err : volume_remove_snapshot(r->d->volume, name);
}

/* --- attributes --- */

void snapdir_getattr(struct request *r, fuse_ino_t node)
{
    struct snapdir_key key;
    struct volume_attr a;
    struct fuse_attr attr;
    int err = snapdir_nodes_find(r->d->snapdir->nodes, node, &key);

    if (err == 0 && key.snapshot && key.ino == key.top)
        err = check_ancestors(r->d, r, key.snapshot, key.top);
    if (err == 0)
        err = read_attr(r->d, key, &a);
    if (err) {
        request_error(r, err);
        return;
    }
    uint64_t timeout = to_attr(r->d, key, &a, &attr);
    channel_set_birth(a.btime_ns);
    if (request_end(r))
        channel_reply_attr(r->req, &attr, timeout * FUSE_SECOND_NS);
}

int snapdir_readlink(struct daemon *d, fuse_ino_t node, char *buf)
{
    struct place p CLEANUP(place_finish) = {0};
    int err = place_init(d, node, &p);

    if (err)
        return err;
    return p.snapshot ? volume_readlink(p.snapshot, p.key.ino, buf) : -EINVAL;
}

/* The entries that the volume gives are masked already. */
static int64_t get_mounter_acl(const struct daemon *d, void *value, size_t n)
{
    uint8_t plain[ACL_XATTR_MAX];
    struct acl acl;
    int64_t len =
        volume_snapdir_getxattr(d->volume, FS_ROOT, ACL_XATTR_ACCESS, plain, sizeof(plain));
    int err = len < 0 ? (int)len : acl_from_xattr(bytes_of(plain, (size_t)len), &acl);

    if (err)
        return err;
    acl_grant_all(&acl, geteuid());
    return acl_getxattr(&acl, value, n);
}

int64_t snapdir_getxattr(struct daemon *d, fuse_ino_t node, const char *name, void *value, size_t n)
{
    struct place p CLEANUP(place_finish) = {0};
    int err = place_init(d, node, &p);

    if (err)
        return err;
    if (admits_mounter(p.key) && acl_kind_of(name) == ACL_KIND_ACCESS)
        return get_mounter_acl(d, value, n);
    return p.snapshot ? volume_getxattr(p.snapshot, p.key.ino, name, value, n)
                      : volume_snapdir_getxattr(d->volume, p.key.ino, name, value, n);
}

int64_t snapdir_listxattr(struct daemon *d, fuse_ino_t node, char *list, size_t n)
{
    struct place p CLEANUP(place_finish) = {0};
    int err = place_init(d, node, &p);

    return err || !p.snapshot ? err : volume_listxattr(p.snapshot, p.key.ino, list, n);
}

/* --- files --- */

/* The old version of a privileged program may have a hole that the live one has lost. */
static int check_exec(const struct place *p)
{
    struct volume_attr a;
    int err = volume_getattr(p->snapshot, p->key.ino, &a);

    if (err)
        return err;
    if ((a.mode & S_ISUID) || (a.mode & (S_ISGID | S_IXGRP)) == (S_ISGID | S_IXGRP))
        return -EACCES;
    int64_t n = volume_getxattr(p->snapshot, p->key.ino, "security.capability", NULL, 0);
    if (n >= 0)
        return -EACCES;
    return n == -ENODATA ? 0 : (int)n;
}

int snapdir_open(struct request *r, fuse_ino_t node, struct fuse_file_info *fi,
                 struct volume **ret_snapshot, struct volume_file **ret)
{
    struct place p CLEANUP(place_finish) = {0};
    int err = place_init(r->d, node, &p);

    if (err == 0 && !p.snapshot)
        err = -EISDIR;
    if (err == 0) /* a file handle or an inherited directory leads past .snap/NAME */
        err = check_ancestors(r->d, r, p.key.snapshot, p.key.top);
    if (err == 0 && (fi->flags & OPEN_EXEC))
        err = check_exec(&p);
    if (err == 0)
        err = volume_file_open(p.snapshot, p.key.ino, fi->flags, &r->who, ret);
    if (err)
        return err;
    fi->keep_cache = 1;
    fi->noflush = 1;
    *ret_snapshot = TAKE(p.snapshot);
    return 0;
}

/* --- directories --- */

int snapdir_opendir(struct request *r, fuse_ino_t node, struct fuse_file_info *fi)
{
    struct snapdir_key key;
    int err = snapdir_nodes_find(r->d->snapdir->nodes, node, &key);

    if (err || !key.snapshot)
        return err;
    fi->cache_readdir = fi->keep_cache = 1;
    return check_ancestors(r->d, r, key.snapshot, key.top);
}

/* Those that the caller may enter. */
static int list_snapshots(struct request *r, fs_ino dir, uint64_t cookie, volume_entry_fn *each,
                          void *arg)
{
    g_autofree struct snapshot_info *all = NULL;
    size_t n = 0;
    int err =
        volume_list_snapshots(r->d->volume, dir, cookie ? cookie - COOKIE_FIRST : 0, &all, &n);

    for (size_t i = 0; i < n && err == 0; i++) {
        err = check_ancestors(r->d, r, all[i].number, dir);
        if (err == -EACCES || err == -ESTALE)
            err = 0;
        else if (err == 0 && !each(arg, all[i].name, ino_in_snapshot(dir, all[i].number), S_IFDIR,
                                   COOKIE_FIRST + all[i].number, NULL))
            break;
    }
    return err;
}

struct listing {
    uint64_t snapshot;
    volume_entry_fn *each;
    void *arg;
};

static bool list_entry(void *arg, const char *name, fs_ino ino, uint32_t type, uint64_t cookie,
                       const struct volume_attr *attr)
{
    const struct listing *l = arg;

    return l->each(l->arg, name, ino_in_snapshot(ino, l->snapshot), type, cookie, attr);
}

int snapdir_readdir(struct request *r, fuse_ino_t node, uint64_t cookie, volume_entry_fn *each,
                    void *arg)
{
    struct place p CLEANUP(place_finish) = {0};
    int err = place_init(r->d, node, &p);

    if (err)
        return err;
    if (!p.snapshot)
        return list_snapshots(r, p.key.ino, cookie, each, arg);
    return volume_readdir(p.snapshot, p.key.ino, cookie, false, list_entry,
                          &(struct listing){p.key.snapshot, each, arg});
}
