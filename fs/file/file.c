/* SPDX-License-Identifier: Apache-2.0 */
/* Open files: create, open, read, write, append, flush, close. */
#include "fs/file/file.h"

#include <inttypes.h>
#include "cluster/base/log.h"
#include "fs/acl/acl.h"
#include "fs/handover.h"
#include "fs/orphan/orphan.h"
#include "fs/prefetch/prefetch.h"
#include "fs/tree/tree.h"

/* After a call that began under `session` has left the file empty, which its program will rely on. If the outcome came
 * only after that session had ended, another mount may have saved the file meanwhile, and the two texts would mix. */
static int confirm_empty(struct vnode *vn, int flags, uint64_t session)
{
    struct inode n = {0};
    int rc = 0;
    while (rc == 0 && !(flags & O_APPEND) && volume_next_session(vn->v, &session))
        rc = vnode_refresh(vn, &n);
    if (rc == 0 && n.size == 0)
        return 0;
    if (rc == 0)
        log_limited(LOG_WARN, "saved meanwhile",
                    "a save gets EIO, because the file was written while this mount was cut off: "
                    "find MOUNTPOINT -inum %" PRIu64, vn->ino);
    return -EIO;
}

int volume_create(struct volume *v, fs_ino dir, const char *name, const struct volume_caller *who,
                  uint32_t mode, int flags, struct volume_file **ret, struct volume_attr *ret_attr)
{
    struct inode n;
    struct vnode *vn;
    struct making what = {.mode = S_IFREG | (mode & 07777), .open = &vn};
    uint64_t session = 0;
    int rc = volume_need_session(v, &session);
    if (rc == 0)
        rc = name_make(v, dir, name, who, &what, &n);
    if (rc)
        return rc;
    rc = flags & (O_TRUNC | O_EXCL) ? confirm_empty(vn, flags, session) : 0;
    if (rc) {
        vnode_put(vn);
        return rc;
    }
    vnode_held(vn, session);
    *ret = file_create(vn, flags);
    inode_to_attr(&n, ret_attr);
    return 0;
}

int volume_tmpfile(struct volume *v, fs_ino dir, const struct volume_caller *who, uint32_t mode,
                   int flags, struct volume_file **ret, struct volume_attr *ret_attr)
{
    struct inode n;
    struct vnode *vn = NULL;
    uint64_t session = 0;
    int rc;
    do { /* a file without a name does not outlive its session */
        vnode_put(TAKE(vn));
        rc = volume_need_session(v, &session);
        if (rc == 0)
            rc = unnamed_make(v, dir, who, mode, &vn, &n);
    } while (rc == 0 && volume_next_session(v, &session));
    if (rc)
        return rc;
    vnode_held(vn, session);
    *ret = file_create(vn, flags);
    inode_to_attr(&n, ret_attr);
    return 0;
}

/* It counts as open before that, or a flusher takes the empty file for the complete new contents. */
static int truncate_opened(struct volume_file *f, const struct volume_caller *who)
{
    struct volume_attr a = {0};
    int rc = volume_file_setattr(f, who, VOLUME_SIZE, &a, &a);
    if (rc == 0) /* what the flush before it has lost was written through other handles */
        file_forget_losses(f);
    return rc;
}

static bool is_for_writing(int flags)
{
    return (flags & O_ACCMODE) != O_RDONLY || (flags & O_TRUNC);
}

/* The file is in use here before its link count is read, so a reclaimer that asks later hears of it. The caller puts
 * *ret, also after an error. */
static int begin_open(struct volume *v, fs_ino ino, uint64_t *ret_session, struct vnode **ret,
                      struct inode *ret_inode)
{
    int rc = volume_need_session(v, ret_session);
    if (rc)
        return rc;
    *ret = vnode_get(v, ino);
    return vnode_newest(*ret, ret_inode);
}

int volume_file_open(struct volume *v, fs_ino ino, int flags, const struct volume_caller *who,
                     struct volume_file **ret)
{
    uint64_t session = 0;
    struct vnode *vn CLEANUP(vnode_put) = NULL;
    struct inode n;
    int rc = begin_open(v, ino, &session, &vn, &n);
    if (rc == 0)
        rc = vnode_await_usable(vn, &n, flags);
    if (rc)
        return rc;
    if (S_ISDIR(n.mode))
        return -EISDIR;
    if (n.nlink > 0 ||
        (ref_protects(v, ino, session) && !__atomic_load_n(&vn->lost, __ATOMIC_RELAXED)))
        vnode_held(vn, session);
    else if (!vnode_opens(vn) || vnode_hold(vn, session))
        return -ESTALE;
    if (S_ISLNK(n.mode))
        return -ELOOP;
    if (v->read_only && is_for_writing(flags))
        return -EROFS;
    /* A database would read the old state of what it has written, and act on that. */
    rc = is_for_writing(flags) ? volume_check_loss(v) : 0;
    if (rc)
        return rc;
    struct volume_file *f = file_create(TAKE(vn), flags);
    if ((flags & O_TRUNC) && S_ISREG(n.mode))
        rc = truncate_opened(f, who);
    if (rc)
        volume_file_close(f);
    else
        *ret = f;
    return rc;
}

uint32_t volume_file_export(const struct volume_file *f)
{
    if (f->vn->unnamed)
        orphan_may_be_linked_elsewhere(f->vn->v, f->vn->ino);
    return (f->vn->unnamed ? FILE_UNNAMED : 0) | (f->vn->never_linked ? FILE_NEVER_LINKED : 0);
}

int volume_file_import(struct volume *v, fs_ino ino, int flags, uint32_t exported,
                       struct volume_file **ret)
{
    uint64_t session = 0;
    struct vnode *vn CLEANUP(vnode_put) = NULL;
    struct inode n;
    int rc = begin_open(v, ino, &session, &vn, &n);
    if (rc)
        return rc;
    if (!S_ISREG(n.mode))
        return S_ISDIR(n.mode) ? -EISDIR : -ENXIO;
    /* The handover may still fail, so it proves nothing for the handles of an earlier session. */
    rc = vnode_opens(vn) ? vnode_hold(vn, session) : 0;
    if (__atomic_load_n(&vn->lost, __ATOMIC_RELAXED) || (n.flags & INODE_RECLAIMING))
        return -ESTALE;
    if (rc)
        return rc;
    pthread_mutex_lock(&vn->lock);
    if (n.nlink == 0 && (exported & FILE_UNNAMED) && !vn->unnamed)
        vn->unnamed = true;
    vn->never_linked = n.nlink == 0 && (exported & FILE_NEVER_LINKED);
    pthread_mutex_unlock(&vn->lock);
    vnode_held(vn, session);
    if (n.nlink == 0) /* so that it is reclaimed at its last close, even if the old volume is gone */
        orphan_add(v, ino);
    *ret = file_create(TAKE(vn), flags & ~O_TRUNC);
    return 0;
}

void volume_file_close(struct volume_file *f)
{
    if (!f)
        return;
    struct vnode *vn = f->vn;
    /* The kernel releases a file some time after close(2), when the next save may have begun. */
    bool completes = is_for_writing(f->flags) && !file_is_superseded(f);
    (void)!vnode_flush(vn, completes ? FLUSH_RELEASE : FLUSH_RELEASE_READER);
    pinned_destroy(vn->v, f->pinned);
    file_destroy(f);
}

fs_ino volume_file_ino(const struct volume_file *f)
{
    return f->vn->ino;
}

/* The error that is due when f is about to change the file. *ret_session: what is written under it
 * is not written under a lock that was lost since, for then it fails. */
static int may_change(struct volume_file *f, uint64_t *ret_session)
{
    *ret_session = volume_live_session(f->vn->v);
    int rc = vnode_await_recovery(f->vn);
    return rc ? rc : file_report_error(f, vnode_hold(f->vn, *ret_session));
}

int volume_file_usable(struct volume_file *f)
{
    uint64_t session;
    return may_change(f, &session);
}

int volume_file_setattr(struct volume_file *f, const struct volume_caller *who, unsigned which,
                        const struct volume_attr *a, struct volume_attr *ret)
{
    struct setattr s = {.who = who, .which = which, .a = a};
    const bool empties = (which & VOLUME_SIZE) && a->size == 0;
    struct volume_attr after;
    uint64_t session;
    int rc = may_change(f, &session);
    if (rc)
        return rc;
    if (empties) {
        if (rollback_applies(f))
            s.rewriter = f;
        else
            file_end_rewrite(f);
    }
    rc = which ? inode_setattr(f->vn->v, f->vn->ino, s, &after)
               : volume_getattr(f->vn->v, f->vn->ino, &after);
    if (rc == 0 && empties)
        rc = confirm_empty(f->vn, f->flags, session);
    if (rc == 0)
        *ret = after;
    return rc;
}

int volume_flush(struct volume_file *f)
{
    enum flush_reason reason = is_for_writing(f->flags) ? FLUSH_CLOSE : FLUSH_CLOSE_READER;
    return file_report_close(f, vnode_flush(f->vn, reason));
}

bool volume_try_flush(struct volume_file *f)
{
    (void)!vnode_flush(f->vn, FLUSH_TRY); /* the handles report a failure */
    return !inode_has_buffers(f->vn->v, f->vn->ino);
}

int volume_fsync(struct volume_file *f)
{
    int rc = vnode_flush(f->vn, FLUSH_FSYNC);
    if (rc == 0)
        rc = data_sync(f->vn->v);
    return rc == -EINTR ? rc : file_report_sync(f, rc);
}

/* --- reading ---------------------------------------------------------------------------------- */

int64_t volume_read(struct volume_file *f, void *p, size_t n, uint64_t off)
{
    struct vnode *vn = f->vn;
    uint64_t near;
    const uint64_t session = volume_live_session(vn->v);
    int rc = vnode_await_recovery(vn);
    if (rc == 0)
        rc = vnode_hold(vn, session);
    if (rc)
        return rc;
    if (off >= FS_FILE_MAX || n == 0)
        return 0;
    rc = vnode_place_appended(vn);
    if (rc)
        return rc;
    if (off == 0 && !is_for_writing(f->flags) && !file_bypasses(f->flags))
        prefetch_for_contents(vn->v, vn->ino);
    int64_t got = read_settled(vn, p, MIN(n, FS_FILE_MAX - off), off, &near);
    /* A short count would tell where the file ends. */
    rc = got < 0 ? 0 : vnode_check_read(vn, (size_t)got < n ? UINT64_MAX : off + n);
    if (rc)
        return rc;
    if (got > 0 && near)
        __atomic_fetch_add(&f->read_near, MIN(near, (uint64_t)got), __ATOMIC_RELAXED);
    return got;
}

uint64_t volume_file_read_near(const struct volume_file *f)
{
    return __atomic_load_n(&f->read_near, __ATOMIC_RELAXED);
}

/* --- writing ---------------------------------------------------------------------------------- */

void volume_file_set_flags(struct volume_file *f, int flags)
{
    const int settable = O_APPEND | O_DIRECT;
    f->flags = (f->flags & ~settable) | (flags & settable);
}

/* A rollback also undoes writes that are stored already, and a handle reports it to only one of its concurrent writes.
 * So each write that waits during a rewrite compares the count of errors itself. */
struct rewrite_watch {
    bool is_rewriting;
    uint64_t errors;
};

static struct rewrite_watch watch_rewrite(struct vnode *vn)
{
    pthread_mutex_lock(&vn->lock);
    const struct rewrite_watch w = {vn->rollback.state != ROLLBACK_NONE, vn->errors};
    pthread_mutex_unlock(&vn->lock);
    return w;
}

static int rewrite_error(struct vnode *vn, struct rewrite_watch w)
{
    if (!w.is_rewriting)
        return 0;
    pthread_mutex_lock(&vn->lock);
    const int rc = vn->errors != w.errors ? vn->error : 0;
    pthread_mutex_unlock(&vn->lock);
    return rc;
}

static int64_t write_or_append(struct volume_file *f, const void *p, size_t n, uint64_t off,
                               const struct volume_caller *who, bool may_buffer)
{
    struct vnode *vn = f->vn;
    bool plain = who && !capable_on_mount(who, CAP_FSETID);
    uint64_t session;
    /* First: a mapping has the bytes already, even if this fails. */
    change_publish(vn->v->changes, (struct change){.kind = CHANGE_DATA, .ino = vn->ino});
    int rc = may_change(f, &session);
    if (rc == 0)
        rc = volume_check_loss(vn->v);
    if (rc == 0)
        rc = file_check_overwrite(f, off);
    if (rc)
        return rc;
    if (n == 0)
        return 0;
    if (who) {
        rc = inode_drop_privilege(vn, plain);
        if (rc)
            return rc;
    }
    bool append = who && (f->flags & O_APPEND);
    if (!append && off >= FS_FILE_MAX)
        return -EFBIG;
    n = append ? n : MIN(n, FS_FILE_MAX - off);
    if (rollback_refuses(f))
        return file_report_error(f, -EDQUOT);
    struct quota_hold hold = {0};
    rc = who ? vnode_may_grow(vn, append ? n : off + n, append, &hold) : 0;
    if (rc)
        return rc == -EDQUOT ? file_exceeds_quota(f) : rc;
    f->wrote = true;
    const bool waits = !append && (!may_buffer || file_bypasses(f->flags));
    struct write_waiter waiter = {0};
    const struct rewrite_watch rewrite = waits ? watch_rewrite(vn) : (struct rewrite_watch){0};
    int64_t done = append ? file_append(f, session, p, n, plain)
                          : file_write(f, session, p, n, off, plain, waits ? &waiter : NULL);
    vnode_grown(vn, &hold);
    rc = waits ? file_end_write(f, &waiter, done == (int64_t)n) : 0;
    rc = rc ? rc : rewrite_error(vn, rewrite);
    if (done < 0)
        return file_report_error(f, (int)done);
    if (append)
        marks_appended(volume_marks(vn->v), vn->ino, (uint64_t)done);
    if (!waits || ((size_t)done < n && rc == 0))
        return done;
    /* A synchronous write includes an fsync. A direct one, or the page of a mapping, does not. */
    rc = who && (f->flags & O_DSYNC) ? file_report_sync(f, rc) : file_report_error(f, rc);
    return rc ? rc : done;
}

/* done: the result of a write through f. */
static int64_t sync_if_due(struct volume_file *f, int64_t done)
{
    int rc = done > 0 && file_bypasses(f->flags) ? volume_sync(f->vn->v) : 0;
    return rc ? rc : done;
}

static int64_t write_page(struct volume_file *f, const void *p, size_t n, uint64_t off,
                          bool may_buffer)
{
    int64_t done = sync_if_due(f, write_or_append(f, p, n, off, NULL, may_buffer));
    if (done < 0)
        file_note_lost_page(f, off, n, (int)done);
    return done;
}

int64_t volume_write(struct volume_file *f, const void *p, size_t n, uint64_t off,
                     const struct volume_caller *who)
{
    if (!who)
        return write_page(f, p, n, off, false);
    return file_note_result(f, sync_if_due(f, write_or_append(f, p, n, off, who, true)));
}

int64_t volume_buffer_page(struct volume_file *f, const void *p, size_t n, uint64_t off)
{
    return write_page(f, p, n, off, true);
}

int64_t volume_write_piece(struct volume_file *f, const void *p, size_t n, uint64_t off,
                           const struct volume_caller *who)
{
    uint64_t seen;
    if (!who)
        return volume_write(f, p, n, off, NULL);
    int rc = file_begin_piece(f, off, &seen);
    if (rc)
        return rc;
    int64_t done = volume_write(f, p, n, off, who);
    file_end_piece(f, off, seen, done);
    return done;
}

int64_t volume_clone(struct volume_file *to, struct volume_file *from, uint64_t off, uint64_t n)
{
    struct vnode *vn = to->vn;
    uint64_t session, seen;
    int rc = file_begin_piece(to, off, &seen);
    if (rc == 0)
        rc = may_change(to, &session);
    if (rc)
        return rc;
    if (vn->v->read_only || (to->flags & O_APPEND))
        return -EOPNOTSUPP;
    int64_t done = vnode_clone(vn, from->vn, off, n, session);
    return done == -EDQUOT ? file_note_result(to, file_exceeds_quota(to)) : sync_if_due(to, done);
}
