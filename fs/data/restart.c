/* SPDX-License-Identifier: Apache-2.0 */
/* Copies vnodes and open files to the saved state (fs/saved), and restores them from it. Buffers are not saved. */
#include "fs/data/data_impl.h"

#include <inttypes.h>
#include "cluster/base/clock.h"
#include "cluster/base/log.h"
#include "fs/saved/records.h"

/* --- saving --- */

/* The next process serves an unanswered WRITE again. */
static bool is_lost_in_a_crash(const struct buffer *b)
{
    return buffer_count(b) && !b->only_awaited_pages;
}

void vnode_save(const struct vnode *vn)
{
    if (!vn->record)
        return;
    volatile struct saved_vnode *r = vn->record;
    vn->record->writes = vnode_unstored(vn, UNSTORED_FLUSHING | UNSTORED_DIRTY | UNSTORED_IN_DOUBT);
    saved_order();
    r->error = vn->error;
    r->unsynced = vn->unsynced;
    r->errors = vn->errors;
    r->lock_lost = vn->lock_lost;
    r->lost = vn->lost;
    r->session = vn->session;
    r->unnamed = vn->unnamed;
    r->written = vn->written_ns != 0;
    const unsigned owners = vnode_unstored_owners(vn);
    r->misses_uid = (owners & VOLUME_UID) != 0;
    r->misses_gid = (owners & VOLUME_GID) != 0;
    /* This flag is saved last, because it stands for the error of a failed flush until that is
     * saved. */
    r->buffered = is_lost_in_a_crash(&vn->dirty) || is_lost_in_a_crash(&vn->flushing);
}

void vnode_save_rollback(struct vnode *vn)
{
    const struct rollback *now = &vn->rollback;
    saved_remove(TAKE(vn->rollback_record));
    if (!vn->record || now->state == ROLLBACK_NONE || now->state == ROLLBACK_RECOVERING)
        return;
    struct saved_rollback r = {.ino = vn->ino,
                               .version = now->version,
                               .holder = now->saved.row.ino,
                               .session = now->saved.session,
                               .since_ns = now->saved.since_ns};
    static_assert(sizeof(r.row) == INODE_SIZE, "it is an inode without its tail");
    inode_encode(&now->saved.row, r.row);
    vn->rollback_record = saved_add(vn->v->saved, SAVED_ROLLBACK, &r, sizeof(r));
}

void file_save(const struct volume_file *f)
{
    struct saved_file *r = f->record;
    if (!r)
        return;
    r->flags = f->flags;
    r->errors_seen = f->errors_seen;
    r->errors_synced = f->errors_synced;
    r->page_error = f->page_error;
    r->trail_end = f->trail.end;
    r->trail_n = f->trail.n;
    r->trail_error = f->trail.error;
    r->wrote = f->wrote;
    r->truncated = f->truncated;
}

void file_save_as(struct volume_file *f, uint64_t handle)
{
    struct saved_file *r = saved_prepare(f->vn->v->saved, sizeof(*r));
    r->handle = handle;
    r->ino = f->vn->ino;
    pthread_mutex_lock(&f->vn->lock);
    f->record = r;
    file_save(f);
    pthread_mutex_unlock(&f->vn->lock);
    saved_commit(r, SAVED_FILE);
}

fs_ino data_drain(struct volume *v)
{
    fs_ino left = 0;
    (void)!data_sync_all(v); /* a loss is part of the saved state */
    g_autoptr(GPtrArray) all = vnodes_all(v);
    for (guint i = 0; i < all->len; i++) {
        struct vnode *vn = all->pdata[i];
        (void)!vnode_await_recovery(vn); /* or the next process would begin it again */
        if (inode_has_buffers(v, vn->ino))
            left = vn->ino;
    }
    return left;
}

/* --- restoring: no other thread uses the volume yet --- */

static struct vnode *restore_vnode(struct volume *v, struct saved_vnode *r)
{
    struct vnode *vn = vnode_inherit(v, r);
    if (!vn) {
        saved_remove(r);
        return NULL;
    }
    vn->inherited = true;
    vn->session = r->session;
    vn->error = r->error;
    vn->errors = r->errors + r->buffered;
    vn->unsynced = r->unsynced;
    vn->lost = r->lost;
    vn->lock_lost = r->lost && r->lock_lost;
    vn->lost_owners = (r->misses_uid ? VOLUME_UID : 0) | (r->misses_gid ? VOLUME_GID : 0);
    vn->unnamed = r->unnamed;
    vn->written_ns = r->written ? clock_wall_ns() : 0;
    marks_committed(volume_marks(v), vn->ino, r->writes.version);
    if (r->buffered) {
        vnode_lose_writes(vn, -EIO, r->writes);
        core_note_lost_buffer(v);
        log_limited(LOG_ERROR, "buffer lost",
                    "buffered data was lost in the crash, and the file reports EIO: "
                    "find MOUNTPOINT -inum %" PRIu64,
                    r->ino);
    }
    vnode_save(vn);
    return vn;
}

static void restore_loss(struct volume *v, void *record)
{
    const struct saved_loss *r = record;
    struct vnode *vn CLEANUP(vnode_put) = vnode_find(v, r->ino);
    if (!vn) {
        losses_inherit(&v->data->losses, record);
        return;
    }
    vnode_lose_writes(vn, r->error, (struct saved_writes){0});
    vnode_save(vn);
    saved_remove(record);
}

static void restore_rollback(struct volume *v, void *record)
{
    const struct saved_rollback *r = record;
    struct vnode *vn CLEANUP(vnode_put) = vnode_find(v, r->ino);
    struct inode row;
    if (!vn || vn->rollback_record ||
        (r->holder && inode_decode(r->holder, bytes_of(r->row, sizeof(r->row)), &row))) {
        saved_remove(record);
        return;
    }
    vn->rollback_record = record;
    vn->rollback.version = r->version;
    vn->rollback.state = r->holder ? ROLLBACK_SAVED : ROLLBACK_RESTORED;
    if (!r->holder)
        return;
    row.tail = BYTES_NONE;
    vn->rollback.saved = (struct saved_contents){.holder = vnode_get(v, r->holder),
                                                 .row = row,
                                                 .session = r->session,
                                                 .since_ns = r->since_ns};
    v->data->rollbacks++;
    quota_note_holders(v, 1);
}

static void restore_file(struct volume *v, void *record)
{
    struct saved_file *r = record;
    struct volume_file *f = file_create(vnode_get(v, r->ino), r->flags);
    f->vn->lost |= !f->vn->inherited; /* only a lost one has no record */
    vnode_save(f->vn);
    f->record = r;
    f->errors_seen = r->errors_seen;
    f->errors_synced = r->errors_synced;
    f->page_error = r->page_error;
    f->trail = (struct write_trail){r->trail_end, (size_t)r->trail_n, r->trail_error};
    f->wrote = r->wrote;
    f->truncated = r->truncated;
    if (f->truncated && (!f->vn->rewriter || f->vn->rewriter->record->handle < r->handle))
        f->vn->rewriter = f;
    g_hash_table_replace(v->data->inherited, &r->handle, f);
}

static void restore_each(struct volume *v, enum saved_kind kind,
                         void (*restore)(struct volume *v, void *record))
{
    g_autoptr(GPtrArray) records = saved_inherit(v->saved, kind);
    for (guint i = 0; i < records->len; i++)
        restore(v, records->pdata[i]);
}

void data_restore(struct volume *v)
{
    g_autoptr(GPtrArray) records = saved_inherit(v->saved, SAVED_VNODE);
    g_autoptr(GPtrArray) vnodes = g_ptr_array_new_with_free_func((GDestroyNotify)vnode_put);
    v->data->inherited =
        g_hash_table_new_full(g_int64_hash, g_int64_equal, NULL, (GDestroyNotify)file_destroy);
    for (guint i = 0; i < records->len; i++)
        g_ptr_array_add(vnodes, restore_vnode(v, records->pdata[i]));
    restore_each(v, SAVED_LOSS, restore_loss);
    restore_each(v, SAVED_ROLLBACK, restore_rollback);
    restore_each(v, SAVED_FILE, restore_file);
}

struct volume_file *file_inherit(struct volume *v, uint64_t handle)
{
    void *f = NULL;
    g_hash_table_steal_extended(v->data->inherited, &handle, NULL, &f);
    return f;
}

void data_close_inherited(struct volume *v)
{
    if (v->data->inherited)
        g_hash_table_destroy(TAKE(v->data->inherited));
}

struct volume_file *file_reopen(struct volume *snapshot, fs_ino ino, int flags)
{
    struct vnode *vn = vnode_get(snapshot, ino);
    vn->inherited = true;
    return file_create(vn, flags);
}
