/* SPDX-License-Identifier: Apache-2.0 */
/*
 * ops_file.c - open files and directories.
 */
#include <errno.h>
#include <fcntl.h>
#include "fs/data/data.h"
#include "fs/fuse/handles.h"
#include "fs/fuse/reporter.h"
#include "fs/lock/lock.h"
#include "fs/fuse/snapdir/snapdir.h"
#include "fs/fuse/status/op_stats.h"
#include "fs/fuse/base/slots.h"

/* --- files --- */

/* Past the kernel's page cache each write(2) comes whole. Through it one that begins inside a page
 * which the kernel does not hold comes as two, and another mount may append in between. */
static bool uncached(int flags)
{
    return (flags & O_DIRECT) || ((flags & O_APPEND) && (flags & O_ACCMODE) != O_RDONLY);
}

static bool is_readable(int flags)
{
    return (flags & O_ACCMODE) != O_WRONLY;
}

static int open_file(struct request *r, struct handle *h, fuse_ino_t ino, struct fuse_file_info *fi)
{
    int err = 0;

    if (h->is_spec && (fi->flags & (O_ACCMODE | O_TRUNC)) != O_RDONLY)
        err = h->spec.overlay->ops->opening(h->spec.overlay->ctx, h->spec.dir, h->spec.name, ino);
    if (err == 0)
        err = volume_file_open(r->d->volume, ino, fi->flags, &r->who, &h->file);
    if (err && (fi->flags & O_TRUNC))
        mtime_mask_forbid(r->d->kcache, ino);
    if (err)
        return err;
    page_cache_open(r->d->kcache, ino, is_readable(fi->flags), &h->pages);
    fi->direct_io = uncached(fi->flags) || page_cache_must_bypass(&h->pages);
    if (dirty_pages_is_own_thread(r->who.pid))
        fi->keep_cache = true;
    else if (!fi->direct_io && is_readable(fi->flags))
        fi->keep_cache = page_cache_may_keep(&h->pages);
    if (fi->flags & O_TRUNC)
        invalidate_before_size_is_set(r->d->kcache, ino, 0);
    mtime_mask_opened(&h->pages, fi->keep_cache, fi->flags & O_TRUNC);
    return 0;
}

static void op_open(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi)
{
    struct request r;
    struct handle *h;
    int err = 0;

    if (!request_begin_change(&r, req))
        return;
    h = handle_create(&r, ino);
    if (snapdir_is(ino)) {
        err = snapdir_open(&r, ino, fi, &h->snapshot, &h->file);
    } else if (synth_is(ino)) {
        (void)!request_waits(&r, WAITS_FOR_TEXT);
        err = synth_open(&r, ino, fi, &h->synth);
    } else {
        err = permission_check_open(&r, ino, fi->flags);
        if (err == 0)
            err = open_file(&r, h, ino, fi);
        if (r.node != ino) /* an alias has its own pages */
            mtime_mask_forbid(r.d->kcache, ino);
    }
    if (err < 0) {
        handle_unref(h);
        request_error(&r, err);
        return;
    }
    handle_publish(h, fi);
    const bool is_live = h->file && !h->snapshot;
    barrier_note_open(&r.barrier, ino, fi->fh);
    if (!request_end(&r) ||
        (is_live ? channel_reply_open(req, fi) : fuse_reply_open(req, fi)) == -ENOENT) {
        barrier_forget_open(r.d->barrier, fi->fh);
        handle_unref(h); /* the caller was killed: no RELEASE will come */
    }
}

/* Of a file that the kernel does not know by this name yet. */
static struct handle *handle_for_create(struct request *r, fs_ino ino)
{
    if (r->name)
        spec_remember(r->d, r->dir, r->name, ino, 1);
    return handle_create(r, ino);
}

/* *ret_attr is of a file with a reference. */
static int create_new(struct request *r, mode_t mode, struct fuse_file_info *fi,
                      struct handle **ret, struct volume_attr *ret_attr)
{
    struct volume *v = r->d->volume;
    struct volume_ticket since = volume_ref_begin(v);
    struct volume_file *file;
    struct volume_caller who = r->who;

    who.refused = 0; /* that was about truncating a file that exists */
    int err = r->name ? volume_create(v, r->dir, r->name, &who, mode, fi->flags, &file, ret_attr)
                      : volume_tmpfile(v, r->dir, &who, mode, fi->flags, &file, ret_attr);
    if (err)
        return err;
    (void)volume_ref(v, since, ret_attr);
    *ret = handle_for_create(r, ret_attr->ino);
    (*ret)->file = file;
    fi->direct_io = uncached(fi->flags);
    mtime_mask_record(r->d->kcache, ret_attr->ino, REPLY_OTHER, ret_attr); /* the open builds on it */
    page_cache_open(r->d->kcache, ret_attr->ino, is_readable(fi->flags), &(*ret)->pages);
    return 0;
}

/* The same for one that another mount has made since the kernel's LOOKUP. ESTALE would make the kernel look again,
 * but only once. 1: it is gone again. */
static int open_existing(struct request *r, struct fuse_file_info *fi, struct handle **ret,
                         struct volume_attr *ret_attr)
{
    struct volume *v = r->d->volume;
    struct volume_attr a;
    int err = volume_lookup_ref(v, r->dir, r->name, &a);

    if (err)
        return err == -ENOENT ? 1 : err;
    struct handle *h = handle_for_create(r, a.ino);
    err = permission_check_existing(r, r->dir, &a, fi->flags);
    if (err == 0)
        err = open_file(r, h, a.ino, fi);
    if (err == 0)
        err = volume_getattr(v, a.ino, ret_attr);
    if (err) {
        handle_unref(h);
        request_forget(r->d, a.ino, 1);
        return err;
    }
    *ret = h;
    return 0;
}

static void op_create(fuse_req_t req, fuse_ino_t parent, const char *name, mode_t mode,
                      struct fuse_file_info *fi)
{
    struct volume_attr a;
    struct handle *h = NULL;
    struct request r;
    int err = 1;

    if (!request_begin_change(&r, req))
        return;
    r.dir = parent;
    if (strcmp(name, UNNAMED) == 0)
        r.node = 0;
    else
        r.name = name;
    if (mode & S_ISGID)
        permission_prepare_setgid(&r);
    if (synth_exists(r.d, parent, name)) /* since the kernel's LOOKUP: let it look again */
        err = fi->flags & O_EXCL ? -EEXIST : -ESTALE;
    while (err == 1) {
        err = create_new(&r, mode, fi, &h, &a);
        if (err == -EEXIST && !(fi->flags & O_EXCL))
            err = open_existing(&r, fi, &h, &a);
    }
    if (err < 0) {
        request_error(&r, err);
        return;
    }
    handle_publish(h, fi);
    if (!request_created(&r, &a, fi))
        handle_unref(h);
}

/* n: a count or an errno. */
static void reply_read(struct request *r, const void *p, int64_t n)
{
    if (n < 0) {
        request_error(r, (int)n);
    } else if (request_end(r)) {
        op_stats_count_read((size_t)n);
        reporter_count_bytes(r->d->reporter, (size_t)n, 0);
        (void)fuse_reply_buf(r->req, p, (size_t)n);
    }
}

static bool is_behind_end(const struct request *r, fuse_ino_t ino, uint64_t off)
{
    struct volume_attr a;

    return volume_getattr(r->d->volume, ino, &a) == 0 && a.size < off;
}

/* Only a READ or WRITE that bypasses the page cache has a lock owner. */
static bool is_direct(const struct fuse_file_info *fi)
{
    return fi->lock_owner != 0;
}

static int64_t read_into_cache(const struct request *r, struct handle *h, void *p, size_t size, uint64_t off)
{
    struct eof_io io;

    page_cache_read_begin(&h->pages, &io, r->who.pid, off, size);
    int64_t n = volume_read(h->file, p, size, off);
    page_cache_read_end(&h->pages, &io, n);
    return n;
}

static void op_read(fuse_req_t req, fuse_ino_t ino, size_t size, off_t off,
                    struct fuse_file_info *fi)
{
    struct handle *h CLEANUP(handle_unref) = handle_ref(fi);
    struct request r;

    request_begin(&r, req);
    void *p = request_buffer();
    size = MIN(size, MAX_IO);
    if (h->synth) { /* `wait` blocks until the job ends */
        bool may = request_waits(&r, WAITS_FOR_TEXT);
        reply_read(&r, p,
                   may ? synth_read(h->synth, fi, slot_is_repeated(), p, size, (uint64_t)off)
                       : -EBUSY);
        return;
    }
    if (h->snapshot) {
        reply_read(&r, p, volume_read(h->file, p, size, (uint64_t)off));
        return;
    }
    read_order_begin(&h->order);
    int64_t n = is_direct(fi) ? volume_read(h->file, p, size, (uint64_t)off) : read_into_cache(&r, h, p, size, (uint64_t)off);
    bool yields = n == 0 && !is_direct(fi) && is_behind_end(&r, ino, (uint64_t)off);
    if (yields)
        read_order_yield(&h->order, r.began_ns);
    reply_read(&r, p, n);
    if (!yields)
        read_order_end(&h->order, n >= 0 && (size_t)n < size);
}

/* off -1: an append, which may lie elsewhere than the kernel thinks, as other mounts append, too. */
static bool tell_written(const struct request *r, struct handle *h, size_t size, off_t off)
{
    if (off < 0)
        return page_cache_wrote(&h->pages, r->who.pid, 0, FS_FILE_MAX);
    return page_cache_wrote(&h->pages, r->who.pid, (uint64_t)off, size);
}

static int64_t write_direct(const struct request *r, struct handle *h, const char *p, size_t size, uint64_t off, bool appends)
{
    struct eof_io io;

    page_cache_direct_begin(&h->pages, &io, off, size);
    int64_t n = volume_write_piece(h->file, p, size, off, &r->who);
    page_cache_direct_end(&h->pages, &io, n, appends);
    return n;
}

static int64_t buffer_page(struct request *r, struct handle *h, const char *p, size_t size,
                           uint64_t off)
{
    locks_note_buffered_page(r->d->volume, volume_file_ino(h->file));
    return volume_buffer_page(h->file, p, size, off);
}

static void op_write(fuse_req_t req, fuse_ino_t ino, const char *p, size_t size, off_t off,
                     struct fuse_file_info *fi)
{
    struct handle *h CLEANUP(handle_unref) = handle_ref(fi);
    struct request r;
    int64_t n;

    if (!request_begin_change(&r, req))
        return;
    if (h->synth) {
        request_identify(&r);
        n = synth_write(h->synth, p, size, (uint64_t)off, &r.who);
    } else {
        if (!fi->writepage) {
            h->record->wrote = true;
            if (h->is_spec) { /* what an earlier close(2) has checked is not the whole text */
                h->record->checked = false;
                h->checked_earlier = false;
            }
            volume_file_set_flags(h->file, fi->flags);
        }
        if (is_direct(fi))
            n = write_direct(&r, h, p, size, (uint64_t)off, fi->flags & O_APPEND);
        else if (fi->writepage && dirty_pages_may_buffer(ino))
            n = buffer_page(&r, h, p, size, (uint64_t)off);
        else
            n = volume_write_piece(h->file, p, size, (uint64_t)off, fi->writepage ? NULL : &r.who);
        if (n != (int64_t)size)
            mtime_mask_forbid(r.d->kcache, ino);
        else /* the page of a mapping does not change the kernel's size */
            mtime_mask_wrote(&h->pages, r.who.pid, fi->writepage ? 0 : (uint64_t)off, fi->writepage ? 0 : size);
        /* The volume reports a lost page itself. If the kernel knew, it would fail the next fsync
         * without sending it, and the mark would not learn of that report. */
        if (fi->writepage && n < 0)
            n = (int64_t)size;
    }
    if (n < 0) {
        request_error(&r, (int)n);
        return;
    }
    if (!request_end(&r))
        return;
    bool crossed =
        h->file && !fi->writepage && !is_direct(fi) && tell_written(&r, h, size, fi->flags & O_APPEND ? -1 : off);
    op_stats_count_written((size_t)n);
    reporter_count_bytes(r.d->reporter, 0, (size_t)n);
    (void)fuse_reply_write(req, (size_t)n);
    if (crossed)
        invalidate_stale_pages(r.d->kcache, ino);
}

static int check_spec(struct handle *h, fuse_ino_t ino)
{
    const struct synth_overlay *o = h->spec.overlay;
    const int err = o->ops->check(o->ctx, h->spec.dir, h->spec.name, ino, &h->opener);

    h->checked_earlier = false;
    h->record->checked = err != -EINTR && err != -ETIMEDOUT && err != -EIO;
    return err;
}

static void op_flush(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi)
{
    struct handle *h CLEANUP(handle_unref) = handle_ref(fi);
    struct request r;
    int err = 0, lock_err = 0;

    request_begin(&r, req);
    if (!h) {
        lock_err = locks_closed(&r, ino, fi);
    } else if (h->file) {
        r.left_early = interrupt_is_leaving((pid_t)r.who.pid);
        if (r.left_early && inode_has_buffers(r.d->volume, ino))
            interrupt_log_file((pid_t)r.who.pid, ino);
        (void)request_flushes(&r, h->file->vn);
        page_cache_flush(&h->pages);
        lock_err = locks_closed(&r, ino, fi);
        err = r.left_early ? -EINTR : volume_flush(h->file); /* a flush would keep this worker */
        if (err == 0 && h->is_spec && h->record->wrote)
            err = check_spec(h, ino);
    }
    lock_owners_flushed(r.d->lock_owners, fi->fh);
    request_error(&r, err < 0 ? err : lock_err);
}

static void release(struct request *r, struct handle *h, fuse_ino_t ino)
{
    if (!lock_owners_is_empty(r->d->lock_owners)) /* the locks must go even if that is interrupted */
        (void)!data_store_pending_attrs(r->d->volume, ino);
    if (barrier_wait(&r->barrier, r) == 0) /* else the mount ends, and its locks with it */
        lock_owners_release(r->d->lock_owners, h->record->number, locks_release, r->d->volume);
    if (h->checked_earlier) {
        h->spec.overlay->ops->settled_again(h->spec.overlay->ctx, h->spec.name, &h->opener);
    } else if (h->file && h->is_spec && h->record->wrote && volume_flush(h->file) == 0) {
        h->record->checked = true;
        h->spec.overlay->ops->settled(h->spec.overlay->ctx, h->spec.dir, h->spec.name, ino,
                                      &h->opener);
    }
    handle_release(h);
}

static void op_release(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi)
{
    struct handle *h = handle_ref(fi);
    struct request r;

    request_begin(&r, req);
    if (h)
        release(&r, h, ino);
    handle_unref(h);
    request_error(&r, 0);
}

static void op_fsync(fuse_req_t req, fuse_ino_t ino, int datasync, struct fuse_file_info *fi)
{
    struct handle *h CLEANUP(handle_unref) = handle_ref(fi);
    struct request r;

    (void)ino, (void)datasync;
    request_begin(&r, req);
    const int err = request_keep_order(&r, false);
    request_error(&r, err ?: h->file ? volume_fsync(h->file) : data_sync(r.d->volume));
}

static void op_fallocate(fuse_req_t req, fuse_ino_t ino, int mode, off_t off, off_t len,
                         struct fuse_file_info *fi)
{
    struct handle *h CLEANUP(handle_unref) = handle_ref(fi);
    struct request r;

    if (!request_begin_change(&r, req))
        return;
    request_identify(&r); /* for CAP_FSETID, of which this request says nothing */
    if (mode & ~FALLOC_FL_KEEP_SIZE)
        mtime_mask_forbid(r.d->kcache, ino);
    int err = h->file ? volume_fallocate(h->file, mode, (uint64_t)off, (uint64_t)len, &r.who)
                      : -EOPNOTSUPP;
    if (err)
        mtime_mask_forbid(r.d->kcache, ino);
    else if (mode == 0)
        mtime_mask_wrote(&h->pages, r.who.pid, (uint64_t)(off + len), 0);
    request_error(&r, err);
}

/* After EOPNOTSUPP the kernel copies the bytes itself. After ENOSYS it would never ask again. */
static void op_copy_file_range(fuse_req_t req, fuse_ino_t ino_in UNUSED, off_t off_in,
                               struct fuse_file_info *fi_in, fuse_ino_t ino_out,
                               off_t off_out, struct fuse_file_info *fi_out, size_t size, int flags)
{
    struct handle *from CLEANUP(handle_unref) = handle_ref(fi_in);
    struct handle *to CLEANUP(handle_unref) = handle_ref(fi_out);
    struct request r;
    int64_t n = -EOPNOTSUPP;

    if (!request_begin_change(&r, req))
        return;
    if (from->file && to->file && !to->is_spec && off_in == off_out && !flags) {
        mtime_mask_forbid(r.d->kcache, ino_out);
        n = data_store_pending_attrs(r.d->volume, ino_out); /* the request names the source */
        n = n ?: volume_clone(to->file, from->file, (uint64_t)off_in, size);
    }
    if (n < 0)
        request_error(&r, (int)n);
    else if (request_end(&r))
        (void)fuse_reply_write(req, (size_t)n);
}

/* SEEK_DATA and SEEK_HOLE; the kernel knows the others. */
static void op_lseek(fuse_req_t req, fuse_ino_t ino, off_t off, int whence,
                     struct fuse_file_info *fi)
{
    struct handle *h CLEANUP(handle_unref) = handle_ref(fi);
    struct request r;

    request_begin(&r, req);
    int64_t at = h->file ? volume_seek(h->file, (uint64_t)off, whence) : -EINVAL;
    struct volume_attr a;
    if (h->file && !h->snapshot && client_reads_only(r.d->client) &&
        volume_getattr(r.d->volume, ino, &a) == -ESTALE)
        at = -ESTALE; /* what seems to be a hole was removed with the file */
    if (at < 0) {
        request_error(&r, (int)at);
        return;
    }
    if (request_end(&r))
        (void)fuse_reply_lseek(req, at);
}

/* --- directories --- */

/* The reply of one READDIR. Entries that share a cookie (a hash) must not be split between replies:
 * `group` is where the last complete group ends. */
struct dir_reply {
    struct request *r;
    fuse_ino_t ino;
    char *p;
    size_t used, size, group;
    uint64_t cookie;
};

static bool dir_add(struct dir_reply *d, const char *name, fs_ino ino, uint32_t type,
                    uint64_t cookie)
{
    struct stat st = {.st_ino = ino, .st_mode = type & S_IFMT};

    if (cookie != d->cookie)
        d->group = d->used;
    d->cookie = cookie;
    size_t n =
        fuse_add_direntry(d->r->req, d->p + d->used, d->size - d->used, name, &st, (off_t)cookie);
    if (n > d->size - d->used) {
        if (d->group > 0)
            d->used = d->group;
        return false;
    }
    d->used += n;
    return true;
}

static bool dir_entry(void *arg, const char *name, fs_ino ino, uint32_t type, uint64_t cookie,
                      const struct volume_attr *attr)
{
    (void)attr;
    return dir_add(arg, name, ino, type, cookie);
}

/* ".", ".." and synthetic names have the cookies 1, 2, 3 ...; false when the reply is full. */
static bool dir_fixed(struct dir_reply *d, uint64_t after, GPtrArray *names)
{
    if (after < 1 && !dir_add(d, ".", d->ino, S_IFDIR, 1))
        return false;
    if (after < 2 && !dir_add(d, "..", d->ino, S_IFDIR, 2))
        return false;
    for (guint i = 0; i < names->len && i + 3 < COOKIE_FIRST; i++)
        if (after < i + 3 && !dir_add(d, names->pdata[i], FS_ROOT, S_IFREG, i + 3))
            return false;
    return true;
}

static void op_opendir(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi)
{
    struct request r;

    fi->fh = 0;
    if (!snapdir_is(ino)) {
        (void)fuse_reply_open(req, fi);
        return;
    }
    request_begin(&r, req);
    int err = snapdir_opendir(&r, ino, fi);
    if (err)
        request_error(&r, err);
    else if (request_end(&r))
        (void)fuse_reply_open(req, fi);
}

static void op_readdir(fuse_req_t req, fuse_ino_t ino, size_t size, off_t off,
                       struct fuse_file_info *fi)
{
    GPtrArray *names = g_ptr_array_new_with_free_func(g_free);
    struct request r;
    int err = 0;

    (void)fi;
    request_begin(&r, req);
    struct dir_reply d = {.r = &r, .ino = ino, .p = request_buffer(), .size = MIN(size, MAX_IO)};
    uint64_t after = (uint64_t)off;
    bool room = true;
    if (snapdir_is(ino))
        d.ino = snapdir_st_ino(r.d, ino);
    if (after < COOKIE_FIRST) {
        err = synth_list(r.d, ino, names);
        room = err == 0 && dir_fixed(&d, after, names);
    }
    if (err == 0 && room && snapdir_is(ino))
        err = snapdir_readdir(&r, ino, after < COOKIE_FIRST ? 0 : after, dir_entry, &d);
    if (err == 0 && room && !synth_is(ino))
        err = volume_readdir(r.d->volume, ino, after < COOKIE_FIRST ? 0 : after, false, dir_entry,
                             &d);
    g_ptr_array_unref(names);
    if (err < 0) {
        request_error(&r, err);
        return;
    }
    if (request_end(&r))
        (void)fuse_reply_buf(req, d.p, d.used);
}

static void op_releasedir(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi)
{
    (void)ino, (void)fi;
    (void)fuse_reply_err(req, 0);
}

static void op_fsyncdir(fuse_req_t req, fuse_ino_t ino, int datasync, struct fuse_file_info *fi)
{
    struct request r;

    (void)datasync, (void)fi;
    request_begin(&r, req);
    request_error(&r, data_store_pending_attrs(r.d->volume, ino) ?: data_sync(r.d->volume));
}

void ops_file_fill(struct fuse_lowlevel_ops *ops)
{
    ops->open = op_open;
    ops->create = op_create;
    ops->read = op_read;
    ops->write = op_write;
    ops->flush = op_flush;
    ops->release = op_release;
    ops->fsync = op_fsync;
    ops->fallocate = op_fallocate;
    ops->copy_file_range = op_copy_file_range;
    ops->lseek = op_lseek;
    ops->opendir = op_opendir;
    ops->readdir = op_readdir;
    ops->releasedir = op_releasedir;
    ops->fsyncdir = op_fsyncdir;
}
