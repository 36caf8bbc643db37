/* SPDX-License-Identifier: Apache-2.0 */
/*
 * O_APPEND. One transaction compares the file's size and writes at its end, so the appends of all
 * mounts are atomic and ordered.
 *
 * A program that logs makes thousands of small appends. While no other mount changes the file, they
 * are buffered and flushed together: after a second, at close or fsync, or when the next one does not
 * fit, and before another mount changes the file (append_order.c). Until then their offset is not certain,
 * because nobody waits long for a mount that is cut off. So a read or stat on this mount flushes them
 * first, and no reader sees data move.
 */
#include "fs/data/data_impl.h"

#include "cluster/base/clock.h"

/* After an append has met another mount's change, appends are not buffered for this long. */
#define SHARED_NS UINT64_C(10000000000)
/* And for this long they ask for a turn at once, since that mount is probably still at work. See is_contended. */
#define CONTENDED_NS UINT64_C(50000000)

static void note_appended(struct vnode *vn, const struct inode *after)
{
    pthread_mutex_lock(&vn->lock);
    vn->appended = vn->own_version = after->data_version;
    pthread_mutex_unlock(&vn->lock);
}

static int append_once(struct vnode *vn, struct inode *n, const struct buffer *b)
{
    struct volume *v = vn->v;
    struct txn t CLEANUP(txn_finish) = {0};
    struct bytes key = KEY(key_inode(n->ino));
    uint64_t end = buffer_end(b);
    struct block_count y;
    block_count_begin(&y, v, n);
    txn_same_data(&t, n);
    txn_get(&t, key);
    for (unsigned i = 0; i < buffer_count(b); i++)
        block_count_put(&y, &t, inode_content(n), buffer_at(b, i));
    txn_set_size(&t, n, end);
    txn_max64(&t, key, INODE_HI, end);
    txn_add64(&t, key, INODE_DATA_VERSION, 1);
    uint64_t appends = txn_only_appends(&t, n);
    block_count_write(&y, &t, n->ino);
    txn_touch(&t, key);
    const struct append_ask ask = append_order_ask(vn);
    int rc = volume_run(v, &t);
    vn->append_undone = rc == -EIO && t.undone;
    if (rc)
        return rc;
    struct inode before;
    if (t.reply.n_reads > 0 && inode_decode(n->ino, t.reply.reads[0].value, &before) == 0)
        n->mode = before.mode; /* a chmod on another mount leaves the data version */
    block_count_end(&y, &t, 1, n);
    n->size = end;
    n->hi = MAX(n->hi, end);
    n->data_version++;
    n->entries = appends;
    n->mtime = n->ctime = t.reply.time;
    vnode_learn(vn, n);
    note_appended(vn, n);
    append_order_note_reply(vn, ask, &t);
    return 0;
}

/* Records whether another mount has changed the file since the last append here, or during this one. at: its row
 * before this one. */
static void detect_sharing(struct vnode *vn, const struct inode *at, bool has_lost)
{
    pthread_mutex_lock(&vn->lock);
    vn->alternates = vn->appended ? at->data_version > vn->own_version : has_lost;
    if (vn->alternates)
        vn->shared_ns = clock_mono_ns();
    pthread_mutex_unlock(&vn->lock);
}

/* With vnode.lock held. */
static bool was_shared_within(const struct vnode *vn, uint64_t ns)
{
    return vn->shared_ns && clock_mono_ns() - vn->shared_ns <= ns;
}

/* Mounts that alternate slowly would lose each first try. It costs a commit, and one that waits for another mount's turn
 * can close the session's window, so that this mount's turns at other files of the shard expire. */
static bool is_contended(struct vnode *vn)
{
    pthread_mutex_lock(&vn->lock);
    const bool contended = was_shared_within(vn, vn->alternates ? SHARED_NS : CONTENDED_NS);
    pthread_mutex_unlock(&vn->lock);
    return contended;
}

int append_claimed(struct vnode *vn, const struct buffer *b)
{
    int rc = 0;
    for (unsigned tries = 0; rc == 0; tries++) {
        struct buffer placed CLEANUP(buffer_finish) = {0};
        struct inode at;
        rc = tries > 0 || is_contended(vn) ? vnode_refresh_in_turn(vn, &at) : vnode_known(vn, &at);
        if (rc == 0 && (at.flags & INODE_CAPABILITY)) { /* set by another mount meanwhile */
            rc = inode_drop_privilege(vn, false);
            at.flags = 0;
        }
        if (rc == 0 && at.size + buffer_end(b) > FS_FILE_MAX)
            rc = -EFBIG;
        if (rc)
            break;
        detect_sharing(vn, &at, tries > 0);
        for (unsigned i = 0; i < buffer_count(b); i++)
            buffer_write(&placed, buffer_at(b, i)->data, buffer_at(b, i)->len,
                         at.size + buffer_at(b, i)->off);
        rc = append_once(vn, &at, &placed);
        if (rc <= 0)
            break;
        rc = volume_backoff(tries);
    }
    turn_give_up();
    if (rc == 0 && b->plain) /* the append has succeeded even if this fails */
        (void)!inode_drop_privilege(vn, true);
    return rc;
}

/* The caller has the flush slot, which serializes the appends of this mount. */
static int append_now(struct vnode *vn, uint64_t session, const void *p, size_t n, bool plain)
{
    struct buffer b CLEANUP(buffer_finish) = {.plain = plain};
    int rc = vnode_flush(vn, FLUSH_MODIFY);
    if (rc)
        return rc;
    buffer_write(&b, p, n, 0);
    volume_thread_session(session);
    do
        rc = append_claimed(vn, &b);
    while (vnode_may_repeat(vn, rc, &session));
    volume_thread_session(0);
    return rc;
}

/* With vnode.lock held. */
static bool may_buffer(const struct volume_file *f, size_t n)
{
    const struct vnode *vn = f->vn;
    bool alone = vn->appended && vn->known && vn->last.data_version == vn->appended &&
                 !was_shared_within(vn, SHARED_NS);
    return alone && !file_bypasses(f->flags) && !vn->lost && f->errors_seen == vn->errors &&
           (buffer_empty(&vn->dirty) || vn->dirty.tail) &&
           buffer_end(&vn->dirty) + n <= FS_APPEND_MAX &&
           *vnode_bytes(vn) + n <= vn->v->data->buffer_total_max;
}

enum buffering { BUFFERED, UNFIT, UNPROMISED };

static enum buffering try_buffer(struct volume_file *f, const void *p, size_t n, bool plain)
{
    struct vnode *vn = f->vn;
    pthread_mutex_lock(&vn->lock);
    const bool fits = may_buffer(f, n) && !volume_pin_has_expired(vn->v);
    const bool buffered = fits && append_order_admit(vn);
    if (buffered) {
        uint64_t before = vn->dirty.bytes;
        vnode_note_writer(vn);
        buffer_write(&vn->dirty, p, n, buffer_end(&vn->dirty));
        vn->dirty.tail = vn->dirty.acknowledged = true;
        vn->dirty.plain |= plain;
        __atomic_add_fetch(vnode_bytes(vn), vn->dirty.bytes - before, __ATOMIC_RELAXED);
        vn->written_ns = clock_wall_ns();
        vnode_save(vn);
        vnode_mark_dirty(vn, false);
    }
    pthread_mutex_unlock(&vn->lock);
    if (buffered)
        volume_changes(vn->v, vn->ino);
    return buffered ? BUFFERED : fits ? UNPROMISED : UNFIT;
}

static bool buffer_append(struct volume_file *f, const void *p, size_t n, bool plain)
{
    enum buffering result = try_buffer(f, p, n, plain);
    if (result == UNPROMISED && append_order_seek(f->vn))
        result = try_buffer(f, p, n, plain);
    return result == BUFFERED;
}

int64_t file_append(struct volume_file *f, uint64_t session, const void *p, size_t n, bool plain)
{
    struct vnode *vn = f->vn;
    size_t done = 0;
    if (!data_writes_through(vn->v) && buffer_append(f, p, n, plain))
        return (int64_t)n;
    while (done < n) {
        size_t part = MIN(n - done, FS_APPEND_MAX);
        int rc = vnode_claim(vn);
        if (rc == 0) {
            rc = append_now(vn, session, (const uint8_t *)p + done, part, plain);
            vnode_release(vn);
        }
        if (rc)
            return done ? (int64_t)done : rc;
        done += part;
    }
    return (int64_t)done;
}

int vnode_place_appended(struct vnode *vn)
{
    pthread_mutex_lock(&vn->lock);
    bool some = vn->dirty.tail || vn->flushing.tail;
    pthread_mutex_unlock(&vn->lock);
    /* The file's handles report other errors. */
    return some && vnode_flush(vn, FLUSH_BARRIER) == -EINTR ? -EINTR : 0;
}
