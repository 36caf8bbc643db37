/* SPDX-License-Identifier: Apache-2.0 */
/* When a file's buffer is flushed, who waits for that, and what a failure leaves. flush_txn.c has the requests. */
#include "fs/data/data_impl.h"

#include "cluster/base/clock.h"

#define SETTLE_WAIT_MS 1000

/* After b was flushed: another mount may have given the file privileges meanwhile. But a chmod that
 * went along comes after the data. */
static int drop_privilege(struct vnode *vn, const struct buffer *b)
{
    bool chmod = vn->along && vn->along->done && vn->along->which & VOLUME_MODE;
    return inode_drop_privilege(vn, b->plain && !chmod);
}

/* Moves what is dirty to `flushing`; false if there is nothing. *ret_drops: vnode.drops by then. */
static bool take_dirty(struct vnode *vn, uint64_t *ret_drops)
{
    pthread_mutex_lock(&vn->lock);
    ASSERT(buffer_empty(&vn->flushing));
    vn->flushing = vn->dirty;
    vn->dirty = (struct buffer){0};
    vn->is_marked = false;
    *ret_drops = vn->drops;
    if (vn->streams)
        pthread_cond_broadcast(&vn->changed); /* there is room */
    bool some = !buffer_empty(&vn->flushing);
    pthread_mutex_unlock(&vn->lock);
    return some;
}

/* The end of a flush. If it has restored the old contents, what was written since it began goes, too:
 * that belongs to the new ones. */
static void drop_flushed(struct vnode *vn, int rc)
{
    pthread_mutex_lock(&vn->lock);
    bool restored = rollback_flush_ended(vn);
    bool reported = vn->loss_reported && !(restored && buffer_count(&vn->dirty));
    const unsigned unstored = UNSTORED_FLUSHING | (rc == -EIO ? UNSTORED_IN_DOUBT : 0);
    if (restored)
        vnode_lose_rewrite(vn, rc);
    else if (rc)
        vnode_lose_writes(vn, rc, vnode_unstored(vn, unstored));
    if (restored)
        vnode_end_buffer(vn, &vn->dirty, rc);
    vnode_end_buffer(vn, &vn->flushing, rc);
    vn->drops++;
    vnode_trim_hold(vn);
    if (rc && !reported)
        vn->errors++;
    vn->loss_reported = false;
    vnode_save(vn);
    pthread_mutex_unlock(&vn->lock);
}

/* Nothing but the change time. An error is nobody's business. */
static void touch(struct vnode *vn)
{
    struct txn t CLEANUP(txn_finish) = {0};
    struct bytes key = KEY(key_inode(vn->ino));
    txn_exists(&t, key);
    txn_time64(&t, key, INODE_CTIME);
    (void)!volume_run(vn->v, &t);
}

/* Stores `flushing`. complete, urgent, drops and the result: as for rollback_flush. */
static int store_taken(struct vnode *vn, bool complete, bool urgent, uint64_t drops)
{
    const struct buffer *b = &vn->flushing;
    int rc = 0;
    if (buffer_count(b) && b->tail) {
        rc = append_claimed(vn, b);
    } else if (buffer_count(b)) {
        rc = rollback_flush(vn, complete, urgent, drops,
                            complete ? flush_last_buffer : flush_buffer);
        if (rc == 0)
            rc = drop_privilege(vn, b);
    } else if (!vn->along) {
        touch(vn);
    }
    return rc;
}

static int flush_taken(struct vnode *vn, uint64_t session, bool complete, bool urgent,
                       uint64_t drops)
{
    int rc;
    do
        rc = store_taken(vn, complete, urgent, drops);
    while (vnode_may_repeat(vn, rc, &session));
    if (rc > 0)
        return 0;
    drop_flushed(vn, rc);
    return rc;
}

/* --- the entry point -------------------------------------------------------------------------- */

enum slot {
    SLOT_WAIT,    /* wait for the flush slot */
    SLOT_BOUNDED, /* but not for an unreachable group: leave the file to the flushers then */
    SLOT_HELD,    /* the caller has it */
};

/* What a flush implies about the new contents of a file that is being rewritten (rollback.h). */
enum contents {
    PARTIAL,             /* more may follow */
    PARTIAL_URGENT,      /* the same, but they cannot stay buffered */
    COMPLETE_IF_WRITTEN, /* unless there are none: a shell closes a descriptor before it writes */
    COMPLETE,
};

static const struct {
    enum slot slot;
    enum contents contents;
} policies[] = {
    [FLUSH_FSYNC] = {SLOT_WAIT, COMPLETE},
    [FLUSH_CLOSE] = {SLOT_WAIT, COMPLETE_IF_WRITTEN},
    [FLUSH_CLOSE_READER] = {SLOT_WAIT, PARTIAL},
    [FLUSH_RELEASE] = {SLOT_BOUNDED, COMPLETE_IF_WRITTEN},
    [FLUSH_RELEASE_READER] = {SLOT_BOUNDED, PARTIAL},
    [FLUSH_STAT] = {SLOT_BOUNDED, PARTIAL},
    [FLUSH_TRY] = {SLOT_BOUNDED, PARTIAL},
    [FLUSH_SYNC] = {SLOT_WAIT, PARTIAL},
    [FLUSH_TIMER] = {SLOT_WAIT, PARTIAL},
    [FLUSH_TIMER_CLOSED] = {SLOT_WAIT, COMPLETE},
    [FLUSH_MEMORY] = {SLOT_WAIT, PARTIAL},
    [FLUSH_NO_SPACE] = {SLOT_WAIT, PARTIAL_URGENT},
    [FLUSH_BARRIER] = {SLOT_WAIT, COMPLETE},
    [FLUSH_MODIFY] = {SLOT_HELD, COMPLETE},
    [FLUSH_WRITE] = {SLOT_HELD, COMPLETE_IF_WRITTEN},
    [FLUSH_REWRITE] = {SLOT_HELD, COMPLETE_IF_WRITTEN},
};
static_assert(ARRAY_LEN(policies) == FLUSH_REASONS, "each reason has a policy");

static int flush_claimed(struct vnode *vn, enum contents contents)
{
    /* The session is read before the data is taken: its loss drops or suspends what is dirty before a
     * new one is known. So a buffer is sent under a later session only if it was recovered. */
    struct client_cancel *x = volume_cancel();
    volume_thread_cancel(NULL);
    struct session_pin *pin = volume_thread_pin(NULL); /* the data may be another caller's */
    progress_counter *outer = progress_count_in(&vn->progress);
    uint64_t session = volume_live_session(vn->v), drops;
    bool complete = contents >= COMPLETE_IF_WRITTEN;
    int rc = vnode_await_recovery(vn); /* it cannot be interrupted here */
    if (vn->along && vn->along->session != session) /* it is to fail, the data is not */
        vn->along = NULL;
    const uint64_t taken_ns = clock_mono_ns();
    if (take_dirty(vn, &drops)) {
        if (pin)
            pin->wrote = true;
        /* A flush that was begun ends, however long it takes: a block that was left on its way
         * could land on top of a later one. */
        volume_thread_session(session);
        rc = flush_taken(vn, session, complete, contents == PARTIAL_URGENT, drops);
        volume_thread_session(0);
    }
    if (rc == 0)
        vn->flushed_ns = taken_ns;
    if (rc == 0 && complete && (contents == COMPLETE || !rollback_is_empty(vn)))
        rollback_discard(vn);
    (void)progress_count_in(outer);
    (void)volume_thread_pin(pin);
    volume_thread_cancel(x);
    return rc;
}

/* A writer's stat(2) must show final times, so it waits for a flush however slow. But `ls -l` does not wait long for
 * a file whose writer is in close or fsync. */
static int flush_for(struct vnode *vn, enum flush_reason reason)
{
    enum slot slot = policies[reason].slot;
    if (slot == SLOT_HELD)
        return flush_claimed(vn, policies[reason].contents);
    pthread_mutex_lock(&vn->lock);
    bool buffered = vnode_is_buffered(vn);
    bool clean = !buffered && !vn->claimed && !vn->lost && !vn->suspended &&
                 !vn->rollback.saved.holder;
    const bool is_patient = reason == FLUSH_STAT && !vn->finishers;
    pthread_mutex_unlock(&vn->lock);
    if (clean || (slot == SLOT_BOUNDED && (!buffered || (is_patient ? flush_would_hang(vn) : flush_would_wait(vn)))))
        return 0;
    /* If the session has ended, this suspends the file, and the wait for that can be interrupted. */
    if (vn->v->recovers && slot == SLOT_WAIT)
        (void)volume_live_session(vn->v);
    const uint64_t until = slot == SLOT_BOUNDED ? clock_mono_ns() + OUTAGE_NS : UINT64_MAX;
    int rc = reason == FLUSH_STAT ? vnode_claim_for_stat(vn, until) : vnode_claim_until(vn, until);
    if (rc)
        return rc;
    rc = flush_claimed(vn, policies[reason].contents);
    vnode_release(vn);
    return rc;
}

int vnode_flush(struct vnode *vn, enum flush_reason reason)
{
    const unsigned finishes = reason == FLUSH_CLOSE || reason == FLUSH_FSYNC;
    vn->finishers += finishes;
    const int rc = flush_for(vn, reason);
    vn->finishers -= finishes;
    return rc;
}

/* The caller has the flush slot. It does not wait for space, because it cannot be interrupted. */
static int store_now(struct vnode *vn, uint64_t session, const void *p, size_t n, uint64_t off,
                     bool plain)
{
    pthread_mutex_lock(&vn->lock);
    buffer_write(&vn->flushing, p, n, off);
    vn->flushing.plain = plain;
    __atomic_add_fetch(vnode_bytes(vn), vn->flushing.bytes, __ATOMIC_RELAXED);
    vn->written_ns = clock_wall_ns();
    pthread_mutex_unlock(&vn->lock);
    volume_changes(vn->v, vn->ino);
    struct client_cancel *x = volume_cancel();
    volume_thread_cancel(NULL); /* as in a flush */
    volume_thread_session(session);
    volume_thread_fail_fast(true);
    int rc;
    do
        rc = flush_buffer(vn, &vn->flushing);
    while (vnode_may_repeat(vn, rc, &session));
    volume_thread_fail_fast(false);
    if (rc == 0)
        rc = drop_privilege(vn, &vn->flushing);
    volume_thread_session(0);
    volume_thread_cancel(x);
    drop_flushed(vn, 0);
    return rc;
}

int vnode_write_through(struct vnode *vn, uint64_t session, const void *p, size_t n, uint64_t off,
                        bool plain)
{
    uint64_t began_ns = clock_mono_ns();
    int rc;
    while ((rc = vnode_claim(vn)) == 0) {
        int lost = flush_claimed(vn, PARTIAL_URGENT);
        rc = lost ? lost : store_now(vn, session, p, n, off, plain);
        vnode_release(vn);
        if (lost || rc != -ENOSPC || !volume_space_expected(vn->v, began_ns))
            break;
        rc = volume_backoff(UINT_MAX);
        if (rc)
            break;
    }
    return rc;
}

int file_exceeds_quota(struct volume_file *f)
{
    struct vnode *vn = f->vn;
    struct quota_hold hold;
    uint64_t size = f->truncated ? rollback_saved_size(vn) : 0;
    /* The truncation has freed their quota, so other files may have taken it. */
    if (size == 0 || vnode_may_grow(vn, size, false, &hold))
        return -EDQUOT;
    bool restored = false;
    if (vnode_claim(vn) == 0) {
        struct client_cancel *x = volume_cancel();
        volume_thread_cancel(NULL); /* as in a flush */
        volume_thread_session(volume_live_session(vn->v));
        restored = rollback_restore(vn);
        volume_thread_session(0);
        volume_thread_cancel(x);
        if (restored)
            drop_flushed(vn, -EDQUOT);
        vnode_release(vn);
    }
    quota_release(vn->v, &hold);
    return restored ? file_report_error(f, -EDQUOT) : -EDQUOT;
}

uint64_t file_flush_progress(const struct volume_file *f)
{
    return f->vn->progress;
}

int inode_flush(struct volume *v, fs_ino ino, enum flush_reason reason)
{
    struct vnode *vn CLEANUP(vnode_put) = vnode_find(v, ino);
    return vn ? vnode_flush(vn, reason) : 0;
}

int data_sync(struct volume *v)
{
    return volume_has_log(v) ? data_sync_all(v) : 0;
}

/* Files that others have flushed meanwhile are skipped, or each upload would add a buffer of later data to the wait. */
int data_sync_all(struct volume *v)
{
    const uint64_t began_ns = clock_mono_ns();
    int rc = 0;
    GPtrArray *all = vnodes_all(v);
    for (guint i = 0; i < all->len && rc != -EINTR; i++) {
        struct vnode *vn = all->pdata[i];
        if (vn->flushed_ns <= began_ns && inode_has_buffers(v, vn->ino))
            rc = vnode_flush(vn, FLUSH_SYNC);
    }
    g_ptr_array_free(all, TRUE);
    return rc == -EINTR ? rc : volume_sync(v);
}

/* --- the data of one writer ------------------------------------------------------------------- */

void vnode_note_writer(struct vnode *vn)
{
    const uint64_t writer = volume_pin_writer();
    progress_begin_change();
    vnode_begin_change(vn);
    vn->mixed = vnode_is_buffered(vn) && (vn->mixed || vn->writer != writer);
    vn->writer = writer;
}

/* The caller asks repeatedly, so an unavailable group must not keep a thread for each attempt. */
static int settle(struct vnode *vn, uint64_t writer, bool force)
{
    pthread_mutex_lock(&vn->lock);
    const bool has_data = vnode_is_buffered(vn) && (vn->mixed || vn->writer == writer);
    pthread_mutex_unlock(&vn->lock);
    if (!has_data)
        return 0;
    if (flush_would_wait(vn))
        return -EAGAIN;
    int rc = vnode_claim_until(vn, clock_deadline(SETTLE_WAIT_MS));
    if (rc == -EIO) /* the file is lost, with its buffer */
        return 0;
    if (rc)
        return rc == -EINTR ? rc : -EAGAIN;
    if (force || !rollback_is_empty(vn))
        (void)flush_claimed(vn, PARTIAL_URGENT);
    else
        rc = -EAGAIN;
    vnode_release(vn);
    return rc;
}

int data_settle(struct volume *v, uint64_t writer, bool force)
{
    g_autoptr(GPtrArray) all = vnodes_all(v);
    int rc = 0;
    for (guint i = 0; i < all->len && rc == 0; i++)
        rc = settle(all->pdata[i], writer, force);
    return rc;
}
