/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The handles of a vnode, and how each reports a failed flush:
 *
 * - The next write reports it, once. Errors are not permanent, or one full disk would end a log for good.
 * - Every close reports it until a write or fsync has: the close may be that of a child, which ignores it.
 * - The next fsync reports it whoever else has, because repeating a failed write does not fill the hole.
 * - No program sees the write of a mapping's page, so its failure stays until an fsync.
 *
 * As on Linux, a handle that is opened later inherits a loss of data that no fsync has reported yet. What a
 * report means for reads and renames of the file is in fs/saved/marks.h.
 */
#include "fs/data/data_impl.h"
#include "fs/saved/saved.h"

#define PAGE_MIN KIB(4)

struct volume_file *file_create(struct vnode *vn, int flags)
{
    struct volume_file *f = g_new0(struct volume_file, 1);
    f->vn = vn;
    f->flags = flags;
    f->updater = is_updater(flags);
    pthread_mutex_lock(&vn->v->lock);
    vn->opens++;
    pthread_mutex_unlock(&vn->v->lock);
    pthread_mutex_lock(&vn->lock);
    file_users_add(&vn->users, flags);
    vn->writable += (flags & O_ACCMODE) != O_RDONLY;
    f->errors_seen = vn->errors;
    f->errors_synced = vn->errors - vn->unsynced;
    pthread_mutex_unlock(&vn->lock);
    return f;
}

bool file_is_superseded(const struct volume_file *f)
{
    pthread_mutex_lock(&f->vn->lock);
    bool superseded = f->vn->rewriter && f->vn->rewriter != f;
    pthread_mutex_unlock(&f->vn->lock);
    return superseded;
}

void file_destroy(struct volume_file *f)
{
    struct vnode *vn = f->vn;
    pthread_mutex_lock(&vn->lock);
    saved_remove(TAKE(f->record));
    vn->users.readers -= (f->flags & O_ACCMODE) != O_WRONLY;
    vn->users.updaters -= f->updater;
    vn->writable -= (f->flags & O_ACCMODE) != O_RDONLY;
    vn->capability_removed &= vn->writable > 0;
    bool rewriter = vn->rewriter == f;
    if (rewriter)
        vn->rewriter = NULL;
    pthread_mutex_unlock(&vn->lock);
    if (rewriter && !inode_has_buffers(vn->v, vn->ino))
        rollback_discard(vn); /* the new contents are complete, even if they are empty */
    pthread_mutex_lock(&vn->v->lock);
    const bool is_last = --vn->opens == 0;
    pthread_mutex_unlock(&vn->v->lock);
    if (is_last)
        vnode_forget_lost_owners(vn, VOLUME_UID | VOLUME_GID);
    pthread_mutex_lock(&vn->lock);
    vnode_retire_if_lost(vn);
    pthread_mutex_unlock(&vn->lock);
    vnode_put(vn);
    g_free(f);
}

/* What was lost and this handle has not reported yet: data of a flush, a lock. 0 if nothing. */
static int report_error(struct volume_file *f)
{
    struct vnode *vn = f->vn;
    pthread_mutex_lock(&vn->lock);
    int rc = vn->lost ? -EIO : 0;
    if (f->errors_seen != vn->errors) {
        f->errors_seen = vn->errors;
        rc = rc ? rc : vn->error;
        marks_write_failed(volume_marks(vn->v), vn->ino, f->flags);
    }
    file_save(f);
    pthread_mutex_unlock(&vn->lock);
    return rc;
}

int file_report_error(struct volume_file *f, int rc)
{
    int seen = report_error(f);
    return seen ? seen : rc;
}

/* With vnode.lock held. reported: the count of errors that need no report. */
static int error_since(const struct volume_file *f, uint64_t reported, int rc)
{
    if (f->vn->lost)
        return -EIO;
    if (reported != f->vn->errors)
        return f->vn->error;
    if (f->page_error)
        return f->page_error;
    return f->trail.error ? f->trail.error : rc;
}

int file_report_close(struct volume_file *f, int rc)
{
    pthread_mutex_lock(&f->vn->lock);
    rc = error_since(f, f->errors_seen, rc);
    pthread_mutex_unlock(&f->vn->lock);
    return rc;
}

/* With vnode.lock held. */
static void settle_errors(struct volume_file *f)
{
    struct vnode *vn = f->vn;
    f->errors_seen = f->errors_synced = vn->errors;
    f->trail.error = f->page_error = 0;
    vn->unsynced = false;
    file_save(f);
    vnode_save(vn);
}

int file_report_sync(struct volume_file *f, int rc)
{
    struct vnode *vn = f->vn;
    pthread_mutex_lock(&vn->lock);
    rc = error_since(f, f->errors_synced, rc);
    const int marked = marks_fsync(volume_marks(vn->v), vn->ino, f->flags);
    settle_errors(f);
    pthread_mutex_unlock(&vn->lock);
    return rc ? rc : marked;
}

int volume_unreported_loss(struct volume_file *f, uint64_t *ret_count)
{
    pthread_mutex_lock(&f->vn->lock);
    const int error = error_since(f, f->errors_synced, 0);
    *ret_count = f->vn->errors;
    pthread_mutex_unlock(&f->vn->lock);
    return error;
}

int64_t file_note_result(struct volume_file *f, int64_t done)
{
    if (done < 0 && f->truncated && !file_is_superseded(f))
        marks_rewrite_failed(volume_marks(f->vn->v), f->vn->ino, (int)done);
    return done;
}

void file_note_lost_page(struct volume_file *f, uint64_t off, size_t n, int error)
{
    struct vnode *vn = f->vn;
    pthread_mutex_lock(&vn->lock);
    f->page_error = error;
    if (!vn->v->data->no_marks)
        marks_lose_page(volume_marks(vn->v), vn->ino, off, n,
                        vn->last.data_version + (error == -EIO));
    vnode_lose_writes(vn, vn->unsynced ? vn->error : error, (struct saved_writes){0});
    /* The kernel may have chosen the handle of any mapping, so the others report it, too. */
    f->errors_seen += f->errors_seen == vn->errors;
    vn->errors++;
    file_save(f);
    vnode_save(vn);
    pthread_mutex_unlock(&vn->lock);
    volume_changes(vn->v, vn->ino); /* so that the next read(2) asks */
}

void file_end_rewrite(struct volume_file *f)
{
    pthread_mutex_lock(&f->vn->lock);
    f->truncated = false;
    file_save(f);
    pthread_mutex_unlock(&f->vn->lock);
}

void file_forget_losses(struct volume_file *f)
{
    pthread_mutex_lock(&f->vn->lock);
    settle_errors(f);
    pthread_mutex_unlock(&f->vn->lock);
}

int file_begin_piece(struct volume_file *f, uint64_t off, uint64_t *ret_seen)
{
    int rc = 0;
    pthread_mutex_lock(&f->vn->lock);
    if (f->trail.error && (off == f->trail.end || (f->flags & O_APPEND))) {
        rc = f->trail.error;
        f->trail = (struct write_trail){0};
        file_save(f);
    }
    *ret_seen = f->errors_seen;
    pthread_mutex_unlock(&f->vn->lock);
    return rc;
}

void file_end_piece(struct volume_file *f, uint64_t off, uint64_t seen, int64_t done)
{
    struct write_trail *t = &f->trail;
    pthread_mutex_lock(&f->vn->lock);
    /* The kernel splits a call at the end of a page, or into pieces of at least a page. */
    bool continues = t->n && off == t->end && (off % PAGE_MIN == 0 || t->n >= PAGE_MIN);
    if (done < 0 && continues && f->errors_seen != seen)
        *t = (struct write_trail){.end = off, .error = (int)done};
    else if (done < 0)
        t->n = 0;
    else
        *t = (struct write_trail){.end = off + (uint64_t)done, .n = (size_t)done};
    file_save(f);
    pthread_mutex_unlock(&f->vn->lock);
}
