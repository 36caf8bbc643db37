/* SPDX-License-Identifier: Apache-2.0 */
/* Puts written bytes into a file's buffer, and makes the writer flush or wait at the memory limits. */
#include "fs/data/data_impl.h"

#include "cluster/base/clock.h"

/* vnode.refill_ns is a share of the writer's last wait, so that a fast cluster hardly delays a stat(2) by it. */
#define REFILL_SHARE  4
#define REFILL_MAX_NS UINT64_C(250000000)

/* Whether n more bytes are beyond the file's limit. */
static bool is_full(struct vnode *vn, size_t n)
{
    pthread_mutex_lock(&vn->lock);
    uint64_t limit = vn->rollback.state == ROLLBACK_DEFERRED ? deferred_bytes_max(vn->v)
                                                             : vn->v->data->buffer_inode_max;
    /* The flush of a growing file holds two buffers (flush_txn.c), so three share the memory of two. */
    if (vn->streams && vn->last.size > 0 && buffer_end(&vn->flushing) > vn->last.size)
        limit -= limit / 3;
    bool full = vn->dirty.bytes > 0 &&
                (vn->dirty.bytes + n > limit || buffer_count(&vn->dirty) >= EXTENTS_MAX);
    pthread_mutex_unlock(&vn->lock);
    return full;
}

/* The same for that of all files. */
static bool is_crowded(const struct vnode *vn, size_t n)
{
    return __atomic_load_n(vnode_bytes(vn), __ATOMIC_RELAXED) + n > vn->v->data->buffer_total_max;
}

/* Room for n more bytes: at a limit the writer flushes its own file, if no flusher is at it. Others it
 * leaves to the flushers, for their groups may be out of reach; if these have none left, they are at
 * it. */
static int await_room(struct vnode *vn, size_t n)
{
    while (is_full(vn, n) && flusher_will_drain(vn))
        ;
    int rc = is_full(vn, n) || is_crowded(vn, n) ? vnode_flush(vn, FLUSH_MEMORY) : 0;
    for (unsigned tries = 0; rc == 0 && is_crowded(vn, n) && flushers_hurry(vn->v); tries++)
        rc = volume_backoff(tries);
    return rc;
}

/* Meanwhile stat(2) does not wait for this file: see vnode_claim_for_stat. */
static int make_room(struct vnode *vn, size_t n)
{
    if (!is_full(vn, n) && !is_crowded(vn, n))
        return 0;
    const uint64_t began_ns = clock_mono_ns();
    pthread_mutex_lock(&vn->lock);
    vn->blocked++;
    pthread_cond_broadcast(&vn->changed);
    pthread_mutex_unlock(&vn->lock);

    const int rc = await_room(vn, n);

    const uint64_t now = clock_mono_ns();
    pthread_mutex_lock(&vn->lock);
    vn->blocked--;
    vn->refill_ns = now + MIN((now - began_ns) / REFILL_SHARE, REFILL_MAX_NS);
    pthread_mutex_unlock(&vn->lock);
    return rc;
}

enum { PLACE_APPENDS = 1, TRUNCATE_AGAIN, STORE_ALONE };

/* With vnode.lock held. Whether a synchronous write and those that are waiting would together need several
 * transactions, so that a crash could tear one that is atomic by itself. */
static bool could_tear(const struct vnode *vn, uint64_t off, size_t n)
{
    const struct buffer *b = &vn->dirty;
    return b->waiters && !vn->rollback.saved.holder &&
           (b->indivisible || write_is_indivisible(off, n)) && !flush_stays_small(b, off, n);
}

/* plain: by somebody unprivileged. 0; one of the above, which must come first; or an error: something
 * was lost since f last looked. */
static int buffer_up(struct volume_file *f, const void *p, size_t n, uint64_t off, bool plain,
                     struct write_waiter *w)
{
    struct vnode *vn = f->vn;
    struct volume *v = vn->v;
    pthread_mutex_lock(&vn->lock);
    const bool lost = vn->lost || volume_pin_has_expired(v);
    if (lost || f->errors_seen != vn->errors) {
        int rc = lost ? -EIO : vn->error;
        pthread_mutex_unlock(&vn->lock);
        return rc;
    }
    bool rolled_back = f->truncated && vn->rollback.state == ROLLBACK_RESTORED;
    int first = vn->dirty.tail ? PLACE_APPENDS : rolled_back ? TRUNCATE_AGAIN : 0;
    const bool bypasses = w && file_bypasses(f->flags);
    if (!first && bypasses && could_tear(vn, off, n))
        first = STORE_ALONE;
    if (first) {
        pthread_mutex_unlock(&vn->lock);
        return first;
    }
    uint64_t before = vn->dirty.bytes;
    const bool had_only_pages = buffer_count(&vn->dirty) == 0 || vn->dirty.only_awaited_pages;
    vnode_note_writer(vn);
    buffer_write(&vn->dirty, p, n, off);
    vn->dirty.only_awaited_pages = had_only_pages && w && !bypasses;
    vn->dirty.plain |= plain;
    vn->dirty.acknowledged |= !bypasses;
    vn->dirty.indivisible |= bypasses && write_is_indivisible(off, n);
    if (w)
        buffer_add_waiter(&vn->dirty, w);
    __atomic_add_fetch(vnode_bytes(vn), vn->dirty.bytes - before, __ATOMIC_RELAXED);
    vn->written_ns = clock_wall_ns();
    vnode_save(vn);
    /* Half full: the flusher starts while the writer goes on. */
    bool urgent = vn->dirty.bytes >= v->data->buffer_inode_max / 2 && !vn->claimed &&
                  vn->rollback.state != ROLLBACK_DEFERRED;
    vnode_mark_dirty(vn, urgent);
    pthread_mutex_unlock(&vn->lock);
    volume_changes(v, vn->ino);
    return 0;
}

/* f's truncation was rolled back, but its program writes on as if the file were empty. */
static int truncate_again(struct volume_file *f)
{
    static const struct volume_caller daemon = {.capable = true};
    struct volume_attr a = {0};
    struct setattr s = {
        .who = &daemon, .which = VOLUME_SIZE, .a = &a, .rewriter = f, .again = true};
    return inode_setattr(f->vn->v, f->vn->ino, s, &a);
}

static int write_part(struct volume_file *f, uint64_t session, const void *p, size_t n,
                      uint64_t off, bool plain, struct write_waiter *w)
{
    int rc;
    do {
        rc = make_room(f->vn, n);
        if (rc == 0)
            rc = buffer_up(f, p, n, off, plain, w);
        if (rc == STORE_ALONE)
            return vnode_write_through(f->vn, session, p, n, off, plain);
        if (rc == PLACE_APPENDS && vnode_flush(f->vn, FLUSH_BARRIER) == -EINTR)
            rc = -EINTR; /* buffer_up reports others */
        int err = rc == TRUNCATE_AGAIN ? truncate_again(f) : 0;
        rc = err ? err : rc;
    } while (rc > 0 || (rc == -EIO && volume_pin_renew(f->vn->v)));
    return rc;
}

/* Shells ignore the result of close(2), so ENOSPC must come from the write that does not fit. */
static int write_tight(struct volume_file *f, uint64_t session, const void *p, size_t n,
                       uint64_t off, bool plain, struct write_waiter *w)
{
    struct vnode *vn = f->vn;
    pthread_mutex_lock(&vn->lock);
    bool rewriting = vn->rollback.state != ROLLBACK_NONE;
    pthread_mutex_unlock(&vn->lock);
    if (!rewriting)
        return vnode_write_through(vn, session, p, n, off, plain);
    int rc = write_part(f, session, p, n, off, plain, w);
    if (rc || rollback_has_room(vn, off + n, volume_space_left(vn->v)))
        return rc;
    return vnode_flush(vn, FLUSH_NO_SPACE);
}

int64_t file_write(struct volume_file *f, uint64_t session, const void *p, size_t n, uint64_t off,
                   bool plain, struct write_waiter *w)
{
    for (size_t done = 0; done < n;) { /* a caller without a kernel may write more than a buffer */
        size_t part = MIN(n - done, MAX(f->vn->v->data->buffer_inode_max / 4, FS_BLOCK));
        const uint8_t *from = (const uint8_t *)p + done;
        int rc = data_writes_through(f->vn->v)
                     ? write_tight(f, session, from, part, off + done, plain, w)
                     : write_part(f, session, from, part, off + done, plain, w);
        if (rc)
            return done ? (int64_t)done : rc;
        done += part;
    }
    return (int64_t)n;
}

static int await_result(struct vnode *vn, const struct write_waiter *w)
{
    /* If the session has ended, this suspends the file, and the wait for that can be interrupted. */
    if (vn->v->recovers)
        (void)volume_live_session(vn->v);
    int rc = vnode_claim_for(vn, w);
    if (rc)
        return MIN(rc, 0);
    rc = vnode_flush(vn, FLUSH_WRITE);
    vnode_release(vn);
    return rc;
}

int file_end_write(struct volume_file *f, struct write_waiter *w, bool waits)
{
    struct vnode *vn = f->vn;
    const int rc = waits ? await_result(vn, w) : 0;
    pthread_mutex_lock(&vn->lock);
    ASSERT(!waits || rc || !w->pending);
    if (w->pending) {
        buffer_remove_waiter(&vn->dirty, w);
        buffer_remove_waiter(&vn->flushing, w);
        vnode_save(vn);
    }
    pthread_mutex_unlock(&vn->lock);
    return w->error ? w->error : rc;
}
