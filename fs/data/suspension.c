/* SPDX-License-Identifier: Apache-2.0 */
/* One file's buffers and errors from the end of a session until it is recovered (fs/session_recovery.h). */
#include "fs/data/data_impl.h"

#include <inttypes.h>
#include "cluster/base/log.h"

/* --- for the recovery --- */

bool vnode_suspend(struct vnode *vn, bool has_lockers)
{
    if (vn->suspended || !(has_lockers || vn->claimed || vnode_is_buffered(vn)))
        return false;
    vn->suspended = true;
    vn->had_buffers = buffer_count(&vn->dirty) || buffer_count(&vn->flushing);
    return true;
}

void vnode_end_suspension(struct vnode *vn)
{
    pthread_mutex_lock(&vn->lock);
    vn->suspended = false;
    pthread_cond_broadcast(&vn->changed);
    pthread_mutex_unlock(&vn->lock);
}

/* Appends go wherever the file ends, so they conflict with nothing. */
static bool has_offsets(const struct buffer *b)
{
    return buffer_count(b) > 0 && !b->tail;
}

int vnode_judge_buffers(struct vnode *vn, uint64_t session, enum buffer_verdict *ret)
{
    struct inode n;
    int rc = vnode_hold(vn, session);

    if (rc == 0)
        rc = vnode_refresh(vn, &n);
    if (rc && rc != -EIO && rc != -ESTALE)
        return rc;
    pthread_mutex_lock(&vn->lock);
    if (rc)
        *ret = BUFFERS_LOST;
    else if (n.data_version == vn->base_version)
        *ret = BUFFERS_KEPT;
    else if (has_offsets(&vn->dirty) || has_offsets(&vn->flushing))
        *ret = BUFFERS_CONFLICT;
    else
        *ret = BUFFERS_KEPT_IF_UNSENT;
    pthread_mutex_unlock(&vn->lock);
    return 0;
}

/* A flush that is in progress fails, and marks the file for its own data. */
static void lose_dirty(struct vnode *vn)
{
    if (buffer_count(&vn->dirty)) {
        vnode_lose_writes(vn, -EIO, vnode_unstored(vn, UNSTORED_DIRTY | UNSTORED_IN_DOUBT));
        vn->loss_reported = !buffer_empty(&vn->flushing);
        vn->errors++;
    }
    vnode_drop_dirty(vn);
}

void vnode_apply_verdict(struct vnode *vn, uint64_t session, enum buffer_verdict verdict)
{
    pthread_mutex_lock(&vn->lock);
    if (verdict == BUFFERS_KEPT_IF_UNSENT) {
        vn->changed_session = session;
    } else if (verdict != BUFFERS_KEPT) {
        vn->fenced_session = session;
        lose_dirty(vn);
    }
    pthread_mutex_unlock(&vn->lock);
}

void vnode_lose_lock(struct vnode *vn)
{
    lose_dirty(vn);
    /* All guests of a node share the vnode, so fs/guest stops only the one that held the lock. */
    if (vn->v->data->no_marks || vn->lost || vnode_opens(vn) == 0)
        return;
    __atomic_store_n(&vn->lost, true, __ATOMIC_RELAXED);
    vn->lock_lost = true;
    vnode_save(vn);
    change_publish(vn->v->changes, (struct change){.kind = CHANGE_ROLLED_BACK, .ino = vn->ino});
    log_limited(LOG_ERROR, "lock lost",
                "a file has lost its lock, and gives EIO until all programs have closed it: "
                "find MOUNTPOINT -inum %" PRIu64,
                vn->ino);
}

/* --- for operations --- */

int vnode_await_recovery(struct vnode *vn)
{
    int rc = 0;

    if (!vn->suspended)
        return 0;
    pthread_mutex_lock(&vn->lock);
    while (rc == 0 && vn->suspended)
        rc = vnode_wait(vn);
    pthread_mutex_unlock(&vn->lock);
    return rc;
}

bool vnode_may_repeat(struct vnode *vn, int rc, uint64_t *session)
{
    const uint64_t failed = *session;
    const bool is_harmless = vn->append_undone; /* even if the file has changed */

    vn->append_undone = false;
    if (rc != -EIO || !volume_next_session(vn->v, session) || vnode_await_recovery(vn))
        return false;
    pthread_mutex_lock(&vn->lock);
    const bool may =
        !vn->lost && vn->fenced_session < failed && (is_harmless || vn->changed_session < failed);
    pthread_mutex_unlock(&vn->lock);
    if (may)
        volume_thread_session(*session);
    return may;
}
