/* SPDX-License-Identifier: Apache-2.0 */
/*
 * From the buffer to the cluster. One transaction sets size and times, and takes along the data that
 * lies in the inode's shard, so a small file costs one request; so do a few bytes anywhere, and the
 * first MiB if it lies in the inode's group. More blocks elsewhere are written before it, and `hi`
 * is raised before them.
 *
 * The transaction compares the size, so that it is known which bytes it makes visible, and when it
 * raises the size the data version, too (truncate.c says why). When it loses a race, the inode is
 * read in its turn. If the other mount has left this flush's blocks alone, only that transaction is
 * repeated. Otherwise all is done again: blocks are written by extents and hold the same bytes again.
 *
 * A file that grows without a pause has the blocks of its next buffer sent while those of the last
 * are still under way, or network and disks would idle between the two. Each buffer keeps its own
 * last transaction, so no write is torn. That compares the data version which the one before left,
 * so it notices any change by another mount since before its blocks were sent.
 */
#include "fs/data/data_impl.h"

#include "cluster/base/clock.h"

#define ONE_TXN_BYTES   KIB(128)
#define ONE_TXN_STRIPES 4
#define HEAD_BYTES      MIB(1)
#define HEAD_EXTENTS    32
#define SETTLE_WAIT_MS  1000

uint64_t hi_step(uint64_t end)
{
    return end <= FS_INODE_STRIPE ? end : (end + FS_STRIPE - 1) / FS_STRIPE * FS_STRIPE;
}

/* Whether the file has never reached beyond the blocks beside its inode: after its first change it has only grown.
 * Whichever of its states a mount knows, that mount compares the data version before it uses the place. */
static bool place_is_unused(const struct inode *n)
{
    return !n->content_id && MAX(n->size, n->hi) <= FS_INODE_STRIPE &&
           n->data_version <= inode_appends(n) + 1;
}

/* For a flush that completes the file n. The choice is made as late as possible, when most is known about the load of
 * the groups: in the flush that ends place_is_unused. Its first transaction stores the choice. A file that begins with
 * more than one stripe would gain nothing. */
static void choose_place(struct volume *v, struct inode *n, const struct buffer *b)
{
    if (!n->place && place_is_unused(n) && buffer_end(b) <= FS_STRIPE &&
        (buffer_end(b) > FS_INODE_STRIPE || buffer_at(b, 0)->off < n->size))
        n->place = affinity_place(v, n->ino);
}

/* True: there was a choice to store, so t must compare the data version. */
static bool txn_store_place(struct txn *t, const struct inode *n)
{
    const bool chosen = n->place && place_is_unused(n);
    if (chosen)
        txn_set64(t, KEY(key_inode(n->ino)), INODE_PLACE, n->place);
    return chosen;
}

int raise_hi(struct vnode *vn, struct inode *n, uint64_t end)
{
    if (end <= n->hi)
        return 0;
    struct txn t CLEANUP(txn_finish) = {0};
    uint64_t hi = hi_step(end);
    txn_same_data(&t, n);
    (void)txn_store_place(&t, n);
    txn_max64(&t, KEY(key_inode(n->ino)), INODE_HI, hi);
    txn_add64(&t, KEY(key_inode(n->ino)), INODE_DATA_VERSION, 1);
    uint64_t appends = txn_only_appends(vn->v, &t, n);
    int rc = volume_run(vn->v, &t);
    if (rc == 0) {
        n->hi = hi;
        n->entries = appends;
        n->data_version++;
    }
    return rc;
}

/* So the blocks that were written are the file's, and show. */
static void compare_size(struct txn *t, const struct inode *n)
{
    uint8_t *p = arena_alloc(&t->arena, 16);
    put_le64(p, n->size);
    put_le64(p + 8, n->content_id);
    txn_bytes_at(t, KEY(key_inode(n->ino)), INODE_BYTES, bytes_of(p, 8));
    txn_bytes_at(t, KEY(key_inode(n->ino)), INODE_CONTENT_ID, bytes_of(p + 8, 8));
}

/* Few bytes in few shards: blocks, size and times are one transaction wherever they lie, so that a
 * database's page in a large file costs one round. */
bool flush_stays_small(const struct buffer *b, uint64_t off, size_t n)
{
    uint64_t bytes = n, last = UINT64_MAX;
    uint64_t stripes = n ? (off + n - 1) / FS_STRIPE - off / FS_STRIPE + 1 : 0;
    for (unsigned i = 0; i < buffer_count(b); i++) {
        uint64_t stripe = buffer_at(b, i)->off / FS_STRIPE;
        stripes += stripe != last;
        last = stripe;
        bytes += buffer_at(b, i)->len;
    }
    return bytes <= ONE_TXN_BYTES && stripes <= ONE_TXN_STRIPES;
}

/* Whether one transaction flushes b. The answer may change from one call to the next. */
static bool fits_one(struct volume *v, const struct inode *n, const struct buffer *b)
{
    return flush_stays_small(b, 0, 0) ||
           (buffer_end(b) <= HEAD_BYTES && buffer_count(b) <= HEAD_EXTENTS &&
            affinity_is_home(v, inode_content(n)));
}

bool write_is_indivisible(uint64_t off, size_t n)
{
    return off % FS_BLOCK + n > FS_BLOCK && (n <= ONE_TXN_BYTES || off + n <= HEAD_BYTES);
}

/* How far `hi` is to reach after b. A long file that grows by full buffers gets it for the next one,
 * too, which saves that flush a round of its own. */
static uint64_t reach_after(const struct vnode *vn, const struct inode *n, const struct buffer *b)
{
    uint64_t end = buffer_end(b), full = vn->v->data->buffer_inode_max;
    bool streams = end > n->size && end > FS_STRIPE && b->bytes >= full / 2;
    return streams ? MIN(end + full, FS_FILE_MAX) : end;
}

/* The file's state after a transaction that first read it, wrote up to `end`, and raised `hi` to
 * cover `reach`. */
static int state_after(const struct txn *t, uint64_t end, uint64_t reach, struct inode *n)
{
    struct inode before;
    int rc = t->reply.n_reads ? inode_decode(n->ino, t->reply.reads[0].value, &before) : -EIO;
    if (rc)
        return rc;
    *n = before;
    n->tail = BYTES_NONE;
    n->size = MAX(before.size, end);
    n->hi = reach > before.hi ? hi_step(reach) : before.hi;
    n->data_version = before.data_version + 1;
    n->mtime = n->ctime = t->reply.time;
    return 0;
}

/* The last transaction of a flush, with the extents that lie below `below`. On success *n is
 * the state after it. */
static int finish_flush(struct vnode *vn, struct inode *n, const struct buffer *b, uint64_t below,
                        struct block_count *y)
{
    struct txn t CLEANUP(txn_finish) = {0};
    struct bytes key = KEY(key_inode(n->ino));
    uint64_t end = buffer_end(b), reach = reach_after(vn, n, &vn->flushing);
    bool raise = end > n->size;
    const uint64_t new_place = txn_store_place(&t, n) ? n->place : 0;
    if (raise || new_place)
        txn_same_data(&t, n);
    else
        compare_size(&t, n);
    txn_get(&t, key);
    for (unsigned i = 0; i < buffer_count(b) && buffer_at(b, i)->off < below; i++)
        block_count_put(y, &t, inode_content(n), buffer_at(b, i));
    if (raise)
        txn_set_size(&t, n, end);
    if (reach > n->hi)
        txn_max64(&t, key, INODE_HI, hi_step(reach));
    txn_add64(&t, key, INODE_DATA_VERSION, 1);
    bool appended = raise && buffer_at(b, 0)->off >= n->size;
    uint64_t appends = appended ? txn_only_appends(vn->v, &t, n) : 0;
    block_count_write(y, &t, n->ino);
    txn_touch(&t, key);
    if (vn->along) /* after the touch: its times count */
        txn_setattr(&t, n, vn->along, MAX(n->size, end));
    int rc = volume_run(vn->v, &t);
    if (rc == 0)
        rc = state_after(&t, end, reach, n);
    if (rc)
        return rc;
    if (new_place)
        n->place = new_place;
    if (appended)
        n->entries = appends;
    if (vn->along) {
        inode_take_setattr(n, vn->along, t.reply.time);
        vn->along->done = true;
    }
    block_count_end(y, &t, 1, n);
    pthread_mutex_lock(&vn->lock);
    if (below == UINT64_MAX && !vn->lost)
        content_cache_update(vn->v->data->content_cache, n->ino, n->data_version, n->size, b);
    pthread_mutex_unlock(&vn->lock);
    return 0;
}

/* --- blocks ----------------------------------------------------------------------------------- */

/* Adds the dirty buffer to `flushing`, if it is large and extends the file n further. */
static bool take_next(struct vnode *vn, const struct inode *n)
{
    struct buffer *b = &vn->flushing;
    const uint64_t full = vn->v->data->buffer_inode_max;
    if (MIN(n->size, buffer_at(b, 0)->off) < FS_INODE_STRIPE || buffer_end(b) <= n->size ||
        b->bytes > full)
        return false;
    pthread_mutex_lock(&vn->lock);
    /* After a loss was reported, that of later writes would not be. */
    bool takes = vn->dirty.bytes >= full / 2 && !vn->loss_reported &&
                 buffer_continues(b, &vn->dirty) && flusher_may_continue(vn);
    if (takes) {
        buffer_extend(b, &vn->dirty);
        pthread_cond_broadcast(&vn->changed); /* there is room */
    }
    pthread_mutex_unlock(&vn->lock);
    return takes;
}

/* Ends the flush of the first `count` extents of `flushing`, whose blocks are stored. */
static int finish_first(struct vnode *vn, struct inode *n, unsigned count, struct block_count *y)
{
    g_autoptr(GArray) first = g_array_set_size(g_array_copy(vn->flushing.extents), count);
    int rc = finish_flush(vn, n, &(struct buffer){.extents = first}, FS_INODE_STRIPE, y);
    if (rc)
        return rc;
    vnode_learn(vn, n);
    pthread_mutex_lock(&vn->lock);
    __atomic_sub_fetch(vnode_bytes(vn), buffer_drop_first(&vn->flushing, count), __ATOMIC_RELAXED);
    vn->drops++;
    vnode_trim_hold(vn);
    pthread_mutex_unlock(&vn->lock);
    return inode_drop_privilege(vn, vn->flushing.plain);
}

/* After take_next: sends the extents from `first` on, and ends the flush of those before. */
static int overlap(struct vnode *vn, struct inode *n, struct block_writer *w, unsigned first,
                   struct block_count *y)
{
    struct block_count next = *y;
    next.delta = 0;
    int rc = raise_hi(vn, n, buffer_end(&vn->flushing));
    if (rc == 0)
        rc = block_writer_send(w, &vn->flushing, first, &next);
    if (rc == 0)
        rc = finish_first(vn, n, first, y);
    y->delta = next.delta;
    y->last = next.last;
    return rc;
}

/* A flush of `flushing`, up to its last transaction. */
struct attempt {
    bool one;      /* that transaction takes all blocks along */
    bool overlaps; /* the next buffer may be taken meanwhile */
    struct inode cleaned;     /* for clean_tail_once */
    struct inode basis;       /* under which all before that transaction was done; or zeroed */
    struct block_count count; /* of the blocks that were sent */
};

/* Stores the blocks of `flushing` outside the inode's shard. It may hold a later buffer by then. */
static int write_blocks(struct vnode *vn, struct inode *n, struct attempt *a)
{
    struct block_count *y = &a->count;
    struct block_writer *w = block_writer_create(vn->v, inode_content(n), y);
    int rc = block_writer_send(w, &vn->flushing, 0, y);
    while (rc == 0 && block_writer_is_busy(w)) {
        const unsigned sent = buffer_count(&vn->flushing);
        rc = a->overlaps && take_next(vn, n) ? overlap(vn, n, w, sent, y) : block_writer_wait(w);
    }
    block_writer_destroy(w);
    return rc;
}

/* All that comes before the last transaction. Each step that changes the inode compares its data version, so no other
 * mount's change lies between the first block and the state that is left in *n. */
static int prepare(struct vnode *vn, struct inode *n, struct attempt *a)
{
    const bool stamped = all_mounts_stamp(vn->v);
    const uint64_t end = buffer_end(&vn->flushing);
    int rc = clean_tail_once(vn->v, n, end, &vn->flushing, &a->cleaned);
    block_count_begin(&a->count, vn->v, n);
    if (rc == 0 && !a->one && end > FS_INODE_STRIPE) {
        rc = raise_hi(vn, n, end);
        if (rc == 0)
            rc = write_blocks(vn, n, a);
    }
    a->basis = rc == 0 && stamped ? *n : (struct inode){0};
    return rc;
}

static int commit(struct vnode *vn, struct inode *n, const struct attempt *a)
{
    struct block_count y = a->count; /* a copy, or a repetition would count its own blocks twice */
    if (a->one)
        block_count_begin(&y, vn->v, n);
    return finish_flush(vn, n, &vn->flushing, a->one ? UINT64_MAX : FS_INODE_STRIPE, &y);
}

/* --- a buffer --------------------------------------------------------------------------------- */

/* What is known of the file may be old: another mount may have cut it since. If a mount grows it
 * again to the old size while blocks are written here, it takes them for garbage and removes them,
 * and the last transaction would not notice. So the size is asked for, unless one transaction does
 * all or compares the data version. *one: the first attempt has to be one transaction. */
static int first_state(struct vnode *vn, const struct buffer *b, struct inode *ret, bool *one)
{
    uint64_t end = buffer_end(b);
    int rc = vnode_known(vn, ret);
    *one = rc == 0 && fits_one(vn->v, ret, b);
    if (rc || end > ret->size || end <= FS_INODE_STRIPE || *one)
        return rc;
    return vnode_refresh(vn, ret);
}

/* After a lost race: *n becomes the file as it is now. Unless the next request writes it, that ends the turn. */
static int look_again(struct vnode *vn, const struct buffer *b, unsigned tries, struct inode *n)
{
    struct content before = inode_content(n);
    int rc = volume_backoff(tries);
    if (rc == 0)
        rc = vnode_refresh_in_turn(vn, n);
    if (rc == 0 && inode_content_id(n) != before.id)
        rollback_delete_strays(vn->v, before, n, buffer_at(b, 0)->off, buffer_end(b));
    return rc;
}

static int store_buffer(struct vnode *vn, const struct buffer *b, bool complete)
{
    struct inode n;
    bool one;
    int rc = first_state(vn, b, &n, &one);
    uint64_t version_before = rc ? 0 : n.data_version, began_ns = clock_mono_ns();
    struct attempt a = {0};
    for (unsigned tries = 0; rc == 0; tries++) {
        if (!is_undisturbed(&a.basis, &n, buffer_end(b))) {
            if (complete)
                choose_place(vn->v, &n, b);
            a.one = (tries == 0 && one) || fits_one(vn->v, &n, b);
            a.overlaps = tries == 0; /* a loss in `overlap` costs all blocks, so it must not recur */
            rc = prepare(vn, &n, &a);
        }
        if (rc == 0)
            rc = commit(vn, &n, &a);
        if (rc == -ENOSPC && volume_space_expected(vn->v, began_ns))
            rc = 1;
        if (rc <= 0)
            break;
        rc = look_again(vn, b, tries, &n);
    }
    turn_give_up();
    if (rc)
        return rc;
    block_recount(vn, &n, version_before);
    vnode_learn(vn, &n);
    return 0;
}

static int flush_buffer(struct vnode *vn, const struct buffer *b)
{
    return store_buffer(vn, b, false);
}

static int flush_last_buffer(struct vnode *vn, const struct buffer *b)
{
    return store_buffer(vn, b, true);
}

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
_Static_assert(ARRAY_LEN(policies) == FLUSH_REASONS, "each reason has a policy");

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
