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
 * Blocks that two mounts send for the same range at once may mix. So a *record*, a buffer that only overwrites and could
 * be one transaction, is checked if its last transaction finds that another mount has changed the file meanwhile. If one
 * of its own blocks has changed, it is sent again as one transaction. The check must follow the commit: a rival that
 * writes after the check then finds the new data version, and checks in turn. A record compares neither version nor size,
 * so a slow mount sends it twice at most.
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
#define RECORD_BYTES    MIB(1)
#define RECORD_EXTENTS  32
static_assert(RECORD_EXTENTS <= TXN_COMPARES_MAX, "for blocks_are_unchanged");

/* For so long after another mount has changed a record's blocks, the file's records are one transaction from the start. */
#define RACED_NS UINT64_C(10000000000)
/* If there is no room for that transaction, the blocks are sent until none has met a change, but only so often. */
#define RECORD_TRIES 8

#define RIVAL_WAIT_NS UINT64_C(10000000000) /* at most, for the first loss */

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
    uint64_t appends = txn_only_appends(&t, n);
    int rc = volume_run(vn->v, &t);
    if (rc == 0) {
        n->hi = hi;
        n->entries = appends;
        n->data_version++;
    }
    return rc;
}

/* What the last transaction of a flush requires to be unchanged. Each proves that the blocks are the file's, and show. */
enum guard {
    GUARD_SIZE,
    GUARD_DATA,       /* the data version, too */
    GUARD_TRUNCATION, /* the file may have grown. The stamp is short, so the state must be recent */
};

static void txn_guard(struct txn *t, const struct inode *n, enum guard guard)
{
    if (guard == GUARD_DATA) {
        txn_same_data(t, n);
        return;
    }
    uint8_t *p = arena_alloc(&t->arena, 16);
    put_le64(p, guard == GUARD_SIZE ? n->size : n->shrunk);
    put_le64(p + 8, n->content_id);
    if (guard == GUARD_SIZE)
        txn_bytes_at(t, KEY(key_inode(n->ino)), INODE_BYTES, bytes_of(p, 8));
    else
        txn_bytes_at(t, KEY(key_inode(n->ino)), INODE_SHRUNK,
                     bytes_of(p, INODE_CLEANED - INODE_SHRUNK));
    txn_bytes_at(t, KEY(key_inode(n->ino)), INODE_CONTENT_ID, bytes_of(p + 8, 8));
}

/* Whether b and this range have so many bytes at most, in few shards. */
static bool is_within(const struct buffer *b, uint64_t off, size_t n, uint64_t bytes_max)
{
    uint64_t bytes = n, last = UINT64_MAX;
    uint64_t stripes = n ? (off + n - 1) / FS_STRIPE - off / FS_STRIPE + 1 : 0;
    for (unsigned i = 0; i < buffer_count(b); i++) {
        uint64_t stripe = buffer_at(b, i)->off / FS_STRIPE;
        stripes += stripe != last;
        last = stripe;
        bytes += buffer_at(b, i)->len;
    }
    return bytes <= bytes_max && stripes <= ONE_TXN_STRIPES;
}

/* Few bytes in few shards: blocks, size and times are one transaction wherever they lie, so that a
 * database's page in a large file costs one round. */
bool flush_stays_small(const struct buffer *b, uint64_t off, size_t n)
{
    return is_within(b, off, n, ONE_TXN_BYTES);
}

static bool is_record(const struct inode *n, const struct buffer *b)
{
    return buffer_end(b) <= n->size && buffer_count(b) <= RECORD_EXTENTS &&
           is_within(b, 0, 0, RECORD_BYTES);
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
                        enum guard guard, struct block_count *y)
{
    struct txn t CLEANUP(txn_finish) = {0};
    struct bytes key = KEY(key_inode(n->ino));
    uint64_t end = buffer_end(b), reach = reach_after(vn, n, &vn->flushing);
    bool raise = end > n->size;
    const uint64_t new_place = txn_store_place(&t, n) ? n->place : 0;
    txn_guard(&t, n, raise || new_place ? GUARD_DATA : guard);
    txn_get(&t, key);
    for (unsigned i = 0; i < buffer_count(b) && buffer_at(b, i)->off < below; i++)
        block_count_put(y, &t, inode_content(n), buffer_at(b, i));
    if (raise)
        txn_set_size(&t, n, end);
    if (reach > n->hi)
        txn_max64(&t, key, INODE_HI, hi_step(reach));
    txn_add64(&t, key, INODE_DATA_VERSION, 1);
    bool appended = raise && buffer_at(b, 0)->off >= n->size;
    uint64_t appends = appended ? txn_only_appends(&t, n) : 0;
    block_count_write(y, &t, n->ino);
    txn_touch(&t, key);
    struct volume_attr values;
    struct setattr pending;
    const struct setattr *along = vn->along;
    if (b->attrs.any) {
        pending = pending_attrs_resolve(&b->attrs, n, along, &values);
        along = &pending;
        txn_same_times(&t, n);
    }
    if (along) /* after the touch: its times count */
        txn_setattr(&t, n, along, MAX(n->size, end));
    int rc = volume_run(vn->v, &t);
    if (rc == 0)
        rc = state_after(&t, end, reach, n);
    if (rc)
        return rc;
    if (new_place)
        n->place = new_place;
    if (appended)
        n->entries = appends;
    if (along)
        inode_take_setattr(n, along, t.reply.time);
    if (vn->along)
        vn->along->done = true;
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
        b->bytes > full || b->attrs.any)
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
    int rc =
        finish_flush(vn, n, &(struct buffer){.extents = first}, FS_INODE_STRIPE, GUARD_DATA, y);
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
    bool one;                 /* that transaction takes all blocks along */
    bool overlaps;            /* the next buffer may be taken meanwhile */
    bool record;              /* it must not mix with another mount's write */
    bool lacks_room;          /* for a record as one transaction */
    GArray *written;          /* struct found: the blocks of a record that were sent */
    struct inode cleaned;     /* for clean_tail_once */
    struct inode basis;       /* under which all before that transaction was done; or zeroed */
    struct block_count count; /* of the blocks that were sent */
    uint64_t began_ns;        /* for the newest buffer */
    unsigned waits;           /* calls of await_rival so far */
};

/* Stores the blocks of `flushing` outside the inode's shard. It may hold a later buffer by then. */
static int write_blocks(struct vnode *vn, struct inode *n, struct attempt *a)
{
    struct block_count *y = &a->count;
    struct block_writer *w =
        block_writer_create(vn->v, inode_content(n), y, a->record ? a->written : NULL);
    int rc = block_writer_send(w, &vn->flushing, 0, y);
    while (rc == 0 && block_writer_is_busy(w)) {
        const unsigned sent = buffer_count(&vn->flushing);
        const bool has_next = a->overlaps && take_next(vn, n);
        if (has_next)
            a->began_ns = clock_mono_ns();
        rc = has_next ? overlap(vn, n, w, sent, y) : block_writer_wait(w);
    }
    block_writer_destroy(w);
    return rc;
}

/* All that comes before the last transaction. Each step that changes the inode compares its data version, so no other
 * mount's change lies between the first block and the state that is left in *n. */
static int prepare(struct vnode *vn, struct inode *n, struct attempt *a)
{
    const uint64_t end = buffer_end(&vn->flushing);
    a->began_ns = clock_mono_ns();
    int rc = clean_tail_once(vn->v, n, end, &vn->flushing, &a->cleaned);
    block_count_begin(&a->count, vn->v, n);
    g_array_set_size(a->written, 0);
    if (rc == 0 && !a->one && end > FS_INODE_STRIPE) {
        rc = raise_hi(vn, n, end);
        if (rc == 0)
            rc = write_blocks(vn, n, a);
    }
    a->basis = rc == 0 ? *n : (struct inode){0};
    return rc;
}

static int commit(struct vnode *vn, struct inode *n, const struct attempt *a)
{
    struct block_count y = a->count; /* a copy, or a repetition would count its own blocks twice */
    if (a->one)
        block_count_begin(&y, vn->v, n);
    return finish_flush(vn, n, &vn->flushing, a->one ? UINT64_MAX : FS_INODE_STRIPE,
                        a->record ? GUARD_TRUNCATION : GUARD_SIZE, &y);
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

/* After a lost race: *n becomes the file as it is now. Unless the next request writes it, that ends the turn. A record
 * needs none, and others would wait while all its bytes are under way. */
static int look_again(struct vnode *vn, const struct attempt *a, unsigned tries, struct inode *n)
{
    const struct buffer *b = &vn->flushing;
    struct content before = inode_content(n);
    int rc = volume_backoff(tries);
    if (rc == 0)
        rc = a->record ? vnode_refresh(vn, n) : vnode_refresh_in_turn(vn, n);
    if (rc == 0 && inode_content_id(n) != before.id)
        rollback_delete_strays(vn->v, before, n, buffer_at(b, 0)->off, buffer_end(b));
    return rc;
}

/* Another mount has spoilt the attempt and left the size alone, so it is probably sending blocks. */
static bool has_rival(const struct attempt *a, const struct inode *now, uint64_t end)
{
    const struct inode *then = &a->basis;
    return !a->one && then->ino && now->size == then->size && now->content_id == then->content_id &&
           !inode_may_have_shrunk(now, then->data_version) && !is_undisturbed(then, now, end);
}

/* A new attempt would delete the rival's blocks as garbage, and the rival's next one ours: a livelock.
 * The wait is bounded, because the rival may never commit. The bound grows with each loss, so that
 * slow or many rivals finish, too. */
static int await_rival(struct vnode *vn, const struct buffer *b, struct attempt *a, struct inode *n)
{
    const uint64_t now_ns = clock_mono_ns();
    const uint64_t until_ns = now_ns + ++a->waits * MIN(2 * (now_ns - a->began_ns), RIVAL_WAIT_NS);
    struct inode seen = *n;
    unsigned polls = 0;
    int rc;
    do {
        rc = volume_backoff(++polls);
        if (rc == 0)
            rc = inode_poll(vn->v, n->ino, &seen);
    } while (rc == 0 && has_rival(a, &seen, buffer_end(b)) && clock_mono_ns() < until_ns);
    return rc ? rc : look_again(vn, a, 0, n);
}

/* Chooses how an attempt that would take several transactions treats a record. */
static void plan_record(const struct vnode *vn, const struct inode *n, unsigned tries,
                        struct attempt *a)
{
    const bool is_repeated = a->record;
    a->record = !a->one && is_record(n, &vn->flushing) && (!a->lacks_room || tries < RECORD_TRIES);
    if (a->record && !a->lacks_room)
        a->one = is_repeated || clock_mono_ns() < vn->raced_until_ns;
}

/* After the last transaction, which has left the state n. */
static bool may_be_mixed(struct volume *v, const struct inode *n, const struct attempt *a)
{
    return a->record && n->data_version != a->basis.data_version + 1 &&
           !blocks_are_unchanged(v, inode_content(n), a->written);
}

static int store_buffer(struct vnode *vn, const struct buffer *b, bool complete)
{
    struct inode n;
    bool one;
    int rc = first_state(vn, b, &n, &one);
    uint64_t version_before = rc ? 0 : n.data_version, began_ns = clock_mono_ns();
    g_autoptr(GArray) written = g_array_new(FALSE, FALSE, sizeof(struct found));
    struct attempt a = {.written = written};
    for (unsigned tries = 0; rc == 0; tries++) {
        if (!is_undisturbed(&a.basis, &n, buffer_end(b))) {
            if (complete)
                choose_place(vn->v, &n, b);
            a.one = (tries == 0 && one) || fits_one(vn->v, &n, b);
            plan_record(vn, &n, tries, &a);
            /* It may be committed twice, so a setattr must follow by itself. */
            if (a.record && !a.one)
                vn->along = NULL;
            a.overlaps =
                tries == 0; /* a loss in `overlap` costs all blocks, so it must not recur */
            rc = prepare(vn, &n, &a);
        }
        if (rc == 0)
            rc = commit(vn, &n, &a);
        if (rc == 0 && may_be_mixed(vn->v, &n, &a)) {
            vn->raced_until_ns = clock_mono_ns() + RACED_NS;
            a.basis = (struct inode){0};
            rc = 1;
        }
        /* A full node lends less room to a large transaction. */
        if (rc == -ENOSPC && a.record && a.one) {
            a.lacks_room = true;
            a.basis = (struct inode){0};
            rc = 1;
        }
        if (rc == -ENOSPC && volume_space_expected(vn->v, began_ns))
            rc = 1;
        if (rc <= 0)
            break;
        rc = look_again(vn, &a, tries, &n);
        if (rc == 0 && has_rival(&a, &n, buffer_end(b)))
            rc = await_rival(vn, b, &a, &n);
    }
    turn_give_up();
    if (rc)
        return rc;
    block_recount(vn, &n, version_before);
    vnode_learn(vn, &n);
    return 0;
}

int flush_buffer(struct vnode *vn, const struct buffer *b)
{
    return store_buffer(vn, b, false);
}

int flush_last_buffer(struct vnode *vn, const struct buffer *b)
{
    return store_buffer(vn, b, true);
}
