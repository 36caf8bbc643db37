/* SPDX-License-Identifier: Apache-2.0 */
/* The table of inodes in use, and the flush slot of each. */
#include "fs/data/data_impl.h"
#include "fs/data/write_window.h"

#include <time.h>
#include "cluster/base/thread.h"
#include "fs/saved/records.h"

#define BUFFER_INODE_MAX    MIB(12)
#define BUFFER_TOTAL_MAX    MIB(32)
#define CONTENT_CACHE_BYTES MIB(32)
/* With write-back, reading back what was just written is the only wait for the cluster that is left. */
#define CONTENT_CACHE_WRITEBACK MIB(64)

struct data_state *data_create(const struct volume_options *o)
{
    struct data_state *d = g_new0(struct data_state, 1);
    d->buffer_inode_max = o->buffer_inode_max ? o->buffer_inode_max : BUFFER_INODE_MAX;
    d->buffer_total_max = o->buffer_total_max ? o->buffer_total_max : BUFFER_TOTAL_MAX;
    d->flush_after_ns = o->flush_after_ns ? o->flush_after_ns : DIRTY_NS;
    d->rollback_ns = ROLLBACK_NS;
    d->nodes = g_hash_table_new(ino_hash, g_int64_equal);
    losses_init(&d->losses);
    d->marks = marks_create(o->saved);
    d->no_marks = o->no_marks;
    d->content_cache =
        content_cache_create(o->writeback ? CONTENT_CACHE_WRITEBACK : CONTENT_CACHE_BYTES);
    d->write_window = write_window_create();
    pthread_cond_init(&d->flusher_wake, NULL);
    return d;
}

void data_destroy(struct data_state *d)
{
    ASSERT(g_hash_table_size(d->nodes) == 0); /* the caller closed its files */
    g_hash_table_destroy(d->nodes);
    losses_finish(&d->losses);
    marks_destroy(d->marks);
    content_cache_destroy(d->content_cache);
    write_window_destroy(d->write_window);
    pthread_cond_destroy(&d->flusher_wake);
    g_free(d);
}

/* With volume.lock held. A loss outlives its vnode, for the fsync of a later open. */
static void remember_loss(const struct vnode *vn)
{
    if (vn->unsynced)
        losses_add(&vn->v->data->losses, vn->v->saved, vn->ino, vn->error);
}

/* With volume.lock held. */
static void recall_loss(struct vnode *vn)
{
    const int error = losses_find(&vn->v->data->losses, vn->ino);
    if (!error)
        return;
    vn->error = error;
    vn->unsynced = true;
    vnode_save(vn);
    losses_remove(&vn->v->data->losses, vn->ino);
}

/* With volume.lock held. */
static struct vnode *vnode_create(struct volume *v, fs_ino ino, struct saved_vnode *record)
{
    struct vnode *vn = g_new0(struct vnode, 1);
    vn->v = v;
    vn->ino = ino;
    vn->refs = 1;
    vn->record = record;
    recall_loss(vn);
    pthread_mutex_init(&vn->lock, NULL);
    pthread_cond_init(&vn->changed, NULL);
    g_hash_table_insert(v->data->nodes, &vn->ino, vn);
    return vn;
}

static void vnode_destroy(struct vnode *vn)
{
    ASSERT(buffer_empty(&vn->dirty) && buffer_empty(&vn->flushing));
    rollback_discard(vn);
    quota_release(vn->v, &vn->hold);
    buffer_finish(&vn->dirty);
    g_free(vn->locks);
    pthread_cond_destroy(&vn->changed);
    pthread_mutex_destroy(&vn->lock);
    g_free(vn);
}

const struct vnode *vnode_peek(struct volume *v, fs_ino ino)
{
    return g_hash_table_lookup(v->data->nodes, &ino);
}

struct vnode *vnode_find(struct volume *v, fs_ino ino)
{
    pthread_mutex_lock(&v->lock);
    struct vnode *vn = g_hash_table_lookup(v->data->nodes, &ino);
    if (vn)
        vn->refs++;
    pthread_mutex_unlock(&v->lock);
    return vn;
}

struct vnode *vnode_get(struct volume *v, fs_ino ino)
{
    pthread_mutex_lock(&v->lock);
    struct vnode *vn = g_hash_table_lookup(v->data->nodes, &ino);
    if (vn) {
        vn->refs++;
    } else {
        const struct saved_vnode fresh = {.ino = ino};
        vn = vnode_create(
            v, ino, v->saved ? saved_add(v->saved, SAVED_VNODE, &fresh, sizeof(fresh)) : NULL);
    }
    pthread_mutex_unlock(&v->lock);
    return vn;
}

struct vnode *vnode_inherit(struct volume *v, struct saved_vnode *record)
{
    const fs_ino ino = record->ino;
    pthread_mutex_lock(&v->lock);
    struct vnode *vn = vnode_peek(v, ino) ? NULL : vnode_create(v, ino, record);
    pthread_mutex_unlock(&v->lock);
    return vn;
}

/* With volume.lock held, as it leaves the table: an inode has one record. */
static void remove_records(struct vnode *vn)
{
    saved_remove(TAKE(vn->rollback_record));
    saved_remove(TAKE(vn->record));
}

void vnode_put(struct vnode *vn)
{
    if (!vn)
        return;
    struct volume *v = vn->v;
    pthread_mutex_lock(&v->lock);
    ASSERT(vn->refs > 0);
    bool last = --vn->refs == 0;
    if (last && g_hash_table_lookup(v->data->nodes, &vn->ino) == vn)
        g_hash_table_remove(v->data->nodes, &vn->ino);
    if (last) {
        remember_loss(vn);
        remove_records(vn);
        orphan_released(v, vn->ino);
    }
    pthread_mutex_unlock(&v->lock);
    if (last)
        vnode_destroy(vn);
}

int vnode_wait(struct vnode *vn)
{
    uint64_t ns = clock_mono_ns() + UINT64_C(50000000); /* a bound, for looking at the cancel */
    if (cond_wait_until(&vn->changed, &vn->lock, ns))
        return 0;
    pthread_mutex_unlock(&vn->lock);
    int rc = volume_backoff(0);
    pthread_mutex_lock(&vn->lock);
    return rc;
}

void vnode_begin_change(struct vnode *vn)
{
    if (!vn->claimed && !buffer_count(&vn->dirty))
        vn->base_version = vn->last.data_version;
}

/* With vnode.lock held. Another thread's flush may have left a rewrite revocable. */
static bool has_result(const struct vnode *vn, const struct write_waiter *w)
{
    return w && !w->pending && !vn->rollback.saved.holder && vn->rollback.state != ROLLBACK_RECOVERING;
}

/* With vnode.lock held. Whether the thread needs the flush slot no more. */
static bool gives_up(const struct vnode *vn, const struct write_waiter *w, bool for_stat)
{
    return for_stat ? vn->blocked > 0 : has_result(vn, w);
}

static int claim(struct vnode *vn, uint64_t until_ns, const struct write_waiter *w, bool for_stat)
{
    int rc = 0;
    bool waited = false;
    pthread_mutex_lock(&vn->lock);
    /* A thread that comes later waits, too, or one that flushes without a pause would keep all others
     * out. */
    while (rc == 0 && !gives_up(vn, w, for_stat) &&
           (vn->claimed || vn->suspended || (vn->claimants > 0 && !waited))) {
        const uint64_t advanced_ns = for_stat && !vn->finishers ? vn->progress : 0;
        until_ns = MAX(until_ns, advanced_ns ? advanced_ns + OUTAGE_NS : 0);
        vn->claimants++;
        rc = clock_mono_ns() < until_ns ? vnode_wait(vn) : -ETIMEDOUT;
        vn->claimants--;
        waited = true;
    }
    if (gives_up(vn, w, for_stat)) {
        rc = 1;
        if (!vn->claimed) /* the next thread may be waiting for this one's turn to end */
            pthread_cond_signal(&vn->changed);
    }
    if (rc == 0 && vn->lost)
        rc = -EIO;
    if (rc == 0) {
        vnode_begin_change(vn);
        vn->claimed = true;
        vnode_save(vn);
    }
    pthread_mutex_unlock(&vn->lock);
    return rc;
}

int vnode_claim_until(struct vnode *vn, uint64_t until_ns)
{
    return claim(vn, until_ns, NULL, false);
}

/* stat(2) flushes so that the times which it shows are final. Those of a file with a blocked write cannot be. A flush
 * cannot be abandoned, so a writer that has just got room is given a moment to use it up. */
int vnode_claim_for_stat(struct vnode *vn, uint64_t until_ns)
{
    pthread_mutex_lock(&vn->lock);
    const uint64_t refill_ns = vn->refill_ns;
    while (!vn->blocked && clock_mono_ns() < refill_ns)
        (void)cond_wait_until(&vn->changed, &vn->lock, refill_ns);
    pthread_mutex_unlock(&vn->lock);
    int rc = claim(vn, until_ns, NULL, true);
    return rc > 0 ? -EBUSY : rc;
}

int vnode_claim_for(struct vnode *vn, const struct write_waiter *w)
{
    return claim(vn, UINT64_MAX, w, false);
}

int vnode_claim(struct vnode *vn)
{
    return vnode_claim_until(vn, UINT64_MAX);
}

void vnode_release(struct vnode *vn)
{
    pthread_mutex_lock(&vn->lock);
    vn->claimed = false;
    vnode_save(vn);
    if (vn->streams || clock_mono_ns() < vn->refill_ns) /* not all wait for the slot */
        pthread_cond_broadcast(&vn->changed);
    else
        pthread_cond_signal(&vn->changed);
    pthread_mutex_unlock(&vn->lock);
}

void vnode_learn(struct vnode *vn, const struct inode *n)
{
    pthread_mutex_lock(&vn->lock);
    /* Answers may arrive in another order than they were made. */
    if (!vn->known || n->data_version > vn->last.data_version ||
        (n->data_version == vn->last.data_version && n->ctime >= vn->last.ctime)) {
        uint64_t hi = MAX(vn->known ? vn->last.hi : 0, n->hi);
        if (n->data_version > vn->last.data_version)
            change_publish(vn->v->changes, (struct change){.kind = CHANGE_OBSERVED,
                                                           .ino = vn->ino,
                                                           .version = n->data_version,
                                                           .shrunk = n->size < vn->last.size});
        if (!vn->known) /* the flush slot may have been taken before the first read */
            vn->base_version = n->data_version;
        vn->last = *n;
        vn->last.hi = hi;
        vn->last.tail = BYTES_NONE;
        vn->known = true;
    }
    pthread_mutex_unlock(&vn->lock);
}

void vnode_end_buffer(struct vnode *vn, struct buffer *b, int error)
{
    __atomic_sub_fetch(vnode_bytes(vn), b->bytes, __ATOMIC_RELAXED);
    if (b->attrs.any)
        vnode_end_pending_attrs(vn, &b->attrs, error);
    if (buffer_end_waiters(b, error))
        pthread_cond_broadcast(&vn->changed);
    buffer_finish(b);
}

void vnode_drop_dirty(struct vnode *vn)
{
    vnode_end_buffer(vn, &vn->dirty, -EIO);
    vn->drops++;
    vnode_trim_hold(vn);
    vnode_save(vn);
}

void vnode_retire_if_lost(struct vnode *vn)
{
    if (!vn->lost)
        return;
    pthread_mutex_lock(&vn->v->lock);
    if (vn->opens == 0 && vn->lock_lost) { /* what is known of the file is still right */
        __atomic_store_n(&vn->lost, false, __ATOMIC_RELAXED);
        vn->lock_lost = false;
        vnode_save(vn);
    } else if (vn->opens == 0 && !vn->locks && vnode_peek(vn->v, vn->ino) == vn) {
        g_hash_table_remove(vn->v->data->nodes, &vn->ino);
        remove_records(vn);
    }
    pthread_mutex_unlock(&vn->v->lock);
}

/* With vnode.lock held. The file's handles and the kernel have seen a state that never existed. */
static void lose_changes(struct vnode *vn)
{
    __atomic_store_n(&vn->lost, true, __ATOMIC_RELAXED);
    vn->lock_lost = false;
    vnode_drop_dirty(vn);
    change_publish(vn->v->changes, (struct change){.kind = CHANGE_ROLLED_BACK, .ino = vn->ino});
    vnode_retire_if_lost(vn);
}

/* With vnode.lock held. */
static void note_commit(struct vnode *vn, const struct change *change)
{
    rollback_stepped(vn, change->old_version, change->version);
    marks_committed(volume_marks(vn->v), vn->ino, change->version);
    vn->base_version = change->version;
    if (vn->own_version == change->old_version)
        vn->own_version = change->version;
    vnode_save(vn);
}

void vnodes_on_change(void *volume, const struct change *change)
{
    struct volume *v = volume;
    if (change->kind == CHANGE_INODE) {
        if (!change->local)
            append_order_on_recall(v, change->ino);
        return;
    }
    struct vnode *vn CLEANUP(vnode_put) = vnode_find(v, change->ino);
    if (vn) {
        pthread_mutex_lock(&vn->lock);
        if (change->kind == CHANGE_LOST)
            lose_changes(vn);
        else
            note_commit(vn, change);
        pthread_mutex_unlock(&vn->lock);
    }
    /* Other contents may reach the same data version. This comes last: no flush caches a lost file. */
    if (change->kind == CHANGE_LOST)
        content_cache_remove(v->data->content_cache, change->ino);
}

int vnode_refresh(struct vnode *vn, struct inode *ret)
{
    int rc = inode_read(vn->v, vn->ino, NULL, ret);
    if (rc == 0)
        vnode_learn(vn, ret);
    return rc;
}

int vnode_refresh_in_turn(struct vnode *vn, struct inode *ret)
{
    int rc = inode_read_in_turn(vn->v, vn->ino, ret);
    if (rc == 0)
        vnode_learn(vn, ret);
    return rc;
}

int vnode_newest(struct vnode *vn, struct inode *ret)
{
    int rc = inode_get(vn->v, vn->ino, NULL, ret);
    if (rc == 0)
        vnode_learn(vn, ret);
    return rc;
}

int vnode_known(struct vnode *vn, struct inode *ret)
{
    pthread_mutex_lock(&vn->lock);
    bool known = vn->known;
    if (known)
        *ret = vn->last;
    pthread_mutex_unlock(&vn->lock);
    return known ? 0 : vnode_newest(vn, ret);
}

unsigned vnode_opens(struct vnode *vn)
{
    pthread_mutex_lock(&vn->v->lock);
    unsigned opens = vn->opens;
    pthread_mutex_unlock(&vn->v->lock);
    return opens;
}

bool volume_is_open(struct volume *v, fs_ino ino)
{
    struct vnode *vn CLEANUP(vnode_put) = vnode_find(v, ino);
    return vn && vnode_opens(vn);
}

void vnode_held(struct vnode *vn, uint64_t session)
{
    pthread_mutex_lock(&vn->lock);
    vn->session = session;
    vnode_save(vn);
    pthread_mutex_unlock(&vn->lock);
}

/* 1: nobody knows whether other mounts took it for unused meanwhile. */
static int hold_state(struct vnode *vn, uint64_t session)
{
    pthread_mutex_lock(&vn->lock);
    int rc = vn->lost ? -EIO : vn->session != session;
    pthread_mutex_unlock(&vn->lock);
    return rc;
}

int vnode_hold(struct vnode *vn, uint64_t session)
{
    int rc = hold_state(vn, session);
    struct inode n = {0};
    if (rc == 0 && vn->inherited)
        return vnode_known(vn, &n);
    if (rc <= 0)
        return rc;
    rc = volume_need_session(vn->v, NULL); /* a mount that unlinks it from now on asks here */
    if (rc == 0)
        rc = vnode_refresh(vn, &n);
    if (rc && rc != -ESTALE)
        return rc;
    if (n.nlink > 0) {
        vnode_held(vn, session);
        return 0;
    }
    pthread_mutex_lock(&vn->lock);
    if (vn->session != session) { /* else another thread saw it in time */
        __atomic_store_n(&vn->lost, true, __ATOMIC_RELAXED);
        vnode_drop_dirty(vn);
    }
    pthread_mutex_unlock(&vn->lock);
    return hold_state(vn, session);
}

GPtrArray *vnodes_all(struct volume *v)
{
    GPtrArray *all = g_ptr_array_new_with_free_func((GDestroyNotify)vnode_put);
    pthread_mutex_lock(&v->lock);
    GHashTableIter it;
    void *value;
    g_hash_table_iter_init(&it, v->data->nodes);
    while (g_hash_table_iter_next(&it, NULL, &value)) {
        ((struct vnode *)value)->refs++;
        g_ptr_array_add(all, value);
    }
    pthread_mutex_unlock(&v->lock);
    return all;
}
