/* SPDX-License-Identifier: Apache-2.0 */
/* Marks the files of a volume that lose writes, and ends their marks. fs/saved/marks.h has the rules. */
#include "fs/data/data_impl.h"

#include "cluster/base/clock.h"

struct marks *volume_marks(const struct volume *v)
{
    return v->data->marks;
}

/* --- marking: vnode.lock is held --- */

static void add_buffer(const struct vnode *vn, const struct buffer *b, struct saved_writes *w)
{
    if (!b->acknowledged || buffer_count(b) == 0)
        return;
    /* Appends go behind the earlier writes. The hole before a write beyond the end is lost with it. */
    const uint64_t origin = b->tail ? MAX(w->size, vn->last.size) : 0;
    const uint64_t from = MIN(origin + buffer_at(b, 0)->off, vn->last.size);
    w->from = w->size ? MIN(w->from, from) : from;
    w->size = MAX(w->size, origin + buffer_end(b));
}

struct saved_writes vnode_unstored(const struct vnode *vn, unsigned which)
{
    struct saved_writes w = {.version = vn->base_version, .written_ns = vn->written_ns};
    if (which & UNSTORED_FLUSHING)
        add_buffer(vn, &vn->flushing, &w);
    if (which & UNSTORED_DIRTY)
        add_buffer(vn, &vn->dirty, &w);
    if (which & UNSTORED_IN_DOUBT)
        w.version += vn->claimed;
    if (vn->rollback.state == ROLLBACK_RECOVERING) /* the old contents may be back at any moment */
        w.from = 0;
    return w;
}

static void invalidate_pages(struct volume *v, fs_ino ino)
{
    change_publish(v->changes, (struct change){.kind = CHANGE_ROLLED_BACK, .ino = ino});
}

void vnode_lose_writes(struct vnode *vn, int error, struct saved_writes lost)
{
    if (lost.size && !vn->v->data->no_marks)
        marks_add(volume_marks(vn->v), vn->ino, &lost);
    vn->error = error;
    vn->unsynced = true;
    invalidate_pages(vn->v, vn->ino);
}

void vnode_lose_rewrite(struct vnode *vn, int error)
{
    struct saved_writes lost = vnode_unstored(vn, UNSTORED_FLUSHING | UNSTORED_DIRTY);
    lost.size = MAX(lost.size, vn->rollback.undone_size);
    if (!vn->v->data->no_marks)
        marks_rolled_back(volume_marks(vn->v), vn->ino, lost, vn->users);
    vnode_lose_writes(vn, error, (struct saved_writes){0});
}

/* --- ending --- */

static void expire(struct volume *v, fs_ino ino)
{
    if (!marks_due_ns(volume_marks(v), ino))
        return;
    struct vnode *vn CLEANUP(vnode_put) = vnode_get(v, ino);
    pthread_mutex_lock(&vn->lock);
    if (marks_expire(volume_marks(v), ino, vn->users))
        invalidate_pages(v, ino);
    pthread_mutex_unlock(&vn->lock);
}

void data_expire_marks(struct volume *v)
{
    g_autoptr(GArray) due = marks_list(volume_marks(v), true);
    for (guint i = 0; i < due->len; i++)
        expire(v, g_array_index(due, fs_ino, i));
}

/* A change by another mount is a report. This mount's own one would look the same until it is answered. */
static void observe(struct volume *v, const struct inode *n)
{
    if (!marks_has(volume_marks(v), n->ino))
        return;
    struct vnode *vn CLEANUP(vnode_put) = vnode_get(v, n->ino);
    const bool in_doubt = volume_is_in_doubt(v);
    pthread_mutex_lock(&vn->lock);
    if (!vn->claimed && !in_doubt)
        marks_observed(volume_marks(v), n->ino, n->data_version, n->ctime);
    pthread_mutex_unlock(&vn->lock);
    expire(v, n->ino);
}

void txn_step_unread(struct volume *v, struct txn *t, fs_ino ino)
{
    marks_skip_version(volume_marks(v), ino);
    txn_add64(t, KEY(key_inode(ino)), INODE_DATA_VERSION, 1);
}

int inode_await_grace(struct volume *v, fs_ino ino)
{
    uint64_t until_ns = 0;
    int rc = 0;
    while (rc == 0 && marks_stat_waits(volume_marks(v), ino, &until_ns))
        rc = volume_backoff(UINT_MAX);
    return rc;
}

static bool open_waits(struct vnode *vn, int flags, uint64_t *until_ns)
{
    expire(vn->v, vn->ino);
    return marks_open_waits(volume_marks(vn->v), vn->ino, flags,
                            vn->lock_lost ? RELEASE_WAIT_NS : 0, until_ns);
}

int vnode_await_usable(struct vnode *vn, const struct inode *n, int flags)
{
    uint64_t until_ns = 0;
    int rc = 0;
    observe(vn->v, n);
    while (rc == 0 && open_waits(vn, flags, &until_ns))
        rc = volume_backoff(UINT_MAX);
    return rc;
}

static int resume_after_recovery(struct volume *v)
{
    g_autoptr(GPtrArray) all = vnodes_all(v);
    int rc = 0;
    for (guint i = 0; i < all->len && rc == 0; i++) /* a recovery must see that the log is lost */
        rc = vnode_await_recovery(all->pdata[i]);
    return rc ? rc : volume_resume(v);
}

int data_resume(struct volume *v)
{
    int rc;
    do
        rc = resume_after_recovery(v);
    while (rc == -EAGAIN);
    if (rc)
        return rc;
    g_autoptr(GPtrArray) all = vnodes_all(v);
    pthread_mutex_lock(&v->lock);
    marks_resume(volume_marks(v), &v->data->losses);
    pthread_mutex_unlock(&v->lock);
    for (guint i = 0; i < all->len; i++) {
        struct vnode *vn = all->pdata[i];
        pthread_mutex_lock(&vn->lock);
        vn->unsynced = false;
        vnode_save(vn);
        pthread_mutex_unlock(&vn->lock);
    }
    return 0;
}

/* --- what programs see --- */

int vnode_check_read(struct vnode *vn, uint64_t end)
{
    expire(vn->v, vn->ino);
    return marks_check_read(volume_marks(vn->v), vn->ino, end);
}

int file_check_overwrite(struct volume_file *f, uint64_t off)
{
    struct vnode *vn = f->vn;
    if (!marks_has(volume_marks(vn->v), vn->ino))
        return 0;
    pthread_mutex_lock(&vn->lock);
    const uint64_t size = vn->known ? vnode_size(vn, vn->last.size) : UINT64_MAX;
    pthread_mutex_unlock(&vn->lock);
    return marks_check_write(volume_marks(vn->v), vn->ino, f->flags, off, size);
}

void inode_show(struct volume *v, const struct inode *n, struct volume_attr *ret)
{
    observe(v, n);
    inode_to_attr(n, ret);
    marks_show(volume_marks(v), n->ino, &ret->size, &ret->blocks);
}

int inode_prepare_name(struct volume *v, fs_ino ino, bool replaces)
{
    uint64_t session = volume_session(v);
    const bool flushes = v->recovers && inode_has_buffers(v, ino);
    int rc = inode_flush(v, ino, FLUSH_BARRIER);
    /* The flush may have succeeded before an outage, in which a lock that guards the name was lost. */
    if (rc == 0 && flushes && client_session(v->client) != session)
        rc = volume_await_resend(v, session, clock_boot_ns(), &session);
    return rc ? rc : marks_check_name(volume_marks(v), ino, replaces);
}

struct buffer_state inode_buffer_state(struct volume *v, fs_ino ino)
{
    struct vnode *vn CLEANUP(vnode_put) = vnode_find(v, ino);
    if (!vn)
        return (struct buffer_state){0};
    pthread_mutex_lock(&vn->lock);
    const struct buffer_state state = {.losses = vn->errors + vn->lost,
                                       .unstored =
                                           vnode_unstored(vn, UNSTORED_FLUSHING | UNSTORED_DIRTY),
                                       .rolled_back = vn->rollback.state == ROLLBACK_RESTORED,
                                       .revocable = vn->rollback.state != ROLLBACK_NONE};
    pthread_mutex_unlock(&vn->lock);
    return state;
}

GArray *data_list_marks(struct volume *v, uint64_t until_ns)
{
    g_autoptr(GArray) inos = marks_list(volume_marks(v), false);
    for (guint i = 0; i < inos->len && clock_mono_ns() < until_ns; i++) {
        const fs_ino ino = g_array_index(inos, fs_ino, i);
        struct inode n;
        int rc = inode_get(v, ino, NULL, &n);
        if ((rc == -ESTALE || (rc == 0 && n.nlink == 0)) && !volume_is_open(v, ino))
            marks_remove(volume_marks(v), ino);
        else if (rc == 0)
            observe(v, &n);
    }
    return marks_list(volume_marks(v), false);
}
