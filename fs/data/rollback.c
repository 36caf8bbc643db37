/* SPDX-License-Identifier: Apache-2.0 */
#include "fs/data/rollback.h"

#include "cluster/base/clock.h"
#include "fs/data/data_impl.h"
#include "fs/data/overwrite.h"

/* With less free space on a disk, contents that overwrite_fits may not fit beside the old ones. */
#define SPACE_AMPLE MIB(16)

/* vnode.lock is held. */
static void move(struct vnode *vn, enum rollback_state to)
{
    ASSERT(rollback_transitions[vn->rollback.state][to]);
    vn->rollback.state = to;
    if (to == ROLLBACK_RECOVERING)
        vnode_save(vn);
    vnode_save_rollback(vn);
    if (to == ROLLBACK_NONE)
        marks_truncation_is_final(volume_marks(vn->v), vn->ino);
}

/* Leaves SAVED or DEFERRED; does nothing in other states. The caller gets the holder's reference. */
static struct rollback take(struct vnode *vn, enum rollback_state to)
{
    pthread_mutex_lock(&vn->lock);
    struct rollback r = vn->rollback;
    if (r.saved.holder) {
        move(vn, to);
        vn->rollback.saved = (struct saved_contents){0};
        __atomic_sub_fetch(&vn->v->data->rollbacks, 1, __ATOMIC_RELAXED);
        quota_note_holders(vn->v, -1);
    }
    pthread_mutex_unlock(&vn->lock);
    return r;
}

static struct rollback peek(struct vnode *vn)
{
    pthread_mutex_lock(&vn->lock);
    struct rollback r = vn->rollback;
    pthread_mutex_unlock(&vn->lock);
    return r;
}

static void release(struct vnode *holder)
{
    if (holder)
        volume_freed(holder->v);
    vnode_put(holder);
}

void rollback_discard(struct vnode *vn)
{
    release(take(vn, ROLLBACK_NONE).saved.holder);
}

void rollbacks_expire(struct volume *v)
{
    if (__atomic_load_n(&v->data->rollbacks, __ATOMIC_RELAXED) == 0)
        return;
    GPtrArray *all = vnodes_all(v);
    uint64_t limit_ns = __atomic_load_n(&v->data->rollback_ns, __ATOMIC_RELAXED);
    for (guint i = 0; i < all->len; i++) {
        struct saved_contents s = peek(all->pdata[i]).saved;
        if (s.holder && clock_mono_ns() - s.since_ns > limit_ns)
            rollback_discard(all->pdata[i]);
    }
    g_ptr_array_free(all, TRUE);
}

void rollback_stepped(struct vnode *vn, uint64_t before, uint64_t after)
{
    if (vn->rollback.saved.holder && vn->rollback.version == before) {
        vn->rollback.version = after;
        vnode_save_rollback(vn);
    }
}

bool rollback_is_empty(struct vnode *vn)
{
    pthread_mutex_lock(&vn->lock);
    bool empty = vn->rollback.saved.holder && vn->last.size == 0;
    pthread_mutex_unlock(&vn->lock);
    return empty;
}

uint64_t rollback_saved_size(struct vnode *vn)
{
    return peek(vn).saved.row.size;
}

bool rollback_refuses(const struct volume_file *f)
{
    struct vnode *vn = f->vn;
    if (!f->truncated)
        return false;
    pthread_mutex_lock(&vn->lock);
    bool refuses = vn->rollback.state == ROLLBACK_RESTORED && vn->error == -EDQUOT;
    pthread_mutex_unlock(&vn->lock);
    return refuses;
}

/* --- truncation ------------------------------------------------------------------------------- */

/* SQLite may truncate what another process has left, and then commit by writing alone. To the filesystem
 * that looks exactly like an editor that saves a file. True if in doubt. */
static bool belongs_to_sqlite(struct vnode *vn)
{
    static const char *const magics[] = {
        "SQLite format 3",
        "\xd9\xd5\x05\xf9\x20\xa1\x63\xd7", /* a rollback journal */
        "\x37\x7f\x06\x82",                 /* a write-ahead log, in either byte order */
        "\x37\x7f\x06\x83",
    };
    char head[16] = {0};
    uint64_t near;
    bool found = read_settled(vn, head, sizeof(head) - 1, 0, &near) < 0;
    for (size_t i = 0; i < ARRAY_LEN(magics) && !found; i++)
        found = g_str_has_prefix(head, magics[i]);
    return found;
}

bool rollback_applies(const struct volume_file *f)
{
    if (f->flags & O_APPEND) /* a log, which is emptied to be rid of it */
        return false;
    if (f->wrote) /* only if it begins again after a rollback */
        return f->truncated && peek(f->vn).state == ROLLBACK_RESTORED;
    return (f->flags & (O_ACCMODE | O_TRUNC)) != O_RDWR || !belongs_to_sqlite(f->vn);
}

/* Whether the space of the saved contents s can be reused up to `end`. */
static bool reserve(struct vnode *vn, const struct saved_contents *s, uint64_t end)
{
    if (end <= s->reserved)
        return true;
    end = MIN((end + FS_BLOCK - 1) / FS_BLOCK * FS_BLOCK, s->row.size);
    struct vnode *holder CLEANUP(vnode_put) = vnode_get(vn->v, s->row.ino);
    if (peek(vn).saved.holder != holder) /* discarded before that reference was taken */
        return false;
    volume_thread_session(s->session);
    volume_thread_fail_fast(true);
    bool reserved = overwrite_reserve(vn->v, &s->row, s->reserved, end);
    volume_thread_fail_fast(false);
    volume_thread_session(0);
    pthread_mutex_lock(&vn->lock);
    if (reserved && vn->rollback.saved.holder == holder)
        vn->rollback.saved.reserved = end;
    pthread_mutex_unlock(&vn->lock);
    return reserved;
}

bool rollback_has_room(struct vnode *vn, uint64_t end, uint64_t left)
{
    struct saved_contents s = peek(vn).saved;
    if (!rollback_is_empty(vn) || end > OVERWRITE_BYTES)
        return false;
    uint64_t reused = MIN(end, s.row.size);
    return end <= OVERWRITE_SMALL || (end - reused <= left && reserve(vn, &s, reused));
}

int rollback_prepare(struct vnode *vn, const struct inode *n, struct txn *t,
                     struct saved_contents *ret)
{
    struct volume *v = vn->v;
    struct rollback r = peek(vn);
    if (n->size == 0 || (r.saved.holder && r.version == n->data_version)) {
        *ret = (struct saved_contents){0};
        return 0;
    }
    struct inode row = *n;
    int rc = volume_new_ino(v, n->ino, ino_shard(n->ino), &row.ino);
    if (rc)
        return rc;
    row.content_id = inode_content_id(n);
    row.nlink = 0;
    row.flags = 0;
    row.xattrs = 0;
    row.quota = 0; /* the truncation frees its quota at once */
    txn_put_inode(t, &row);
    txn_renew(t, KEY(key_orphan(row.ino)), BYTES_NONE);
    txn_set64(t, KEY(key_inode(n->ino)), INODE_CONTENT_ID, row.ino);
    /* The old place stays with the blocks. The new contents are probably much like the old. */
    const bool at_home = n->place && affinity_is_home(v, inode_content(n));
    const uint64_t place = at_home ? affinity_place(v, row.ino) : 0;
    if (place != n->place)
        txn_set64(t, KEY(key_inode(n->ino)), INODE_PLACE, place);
    *ret = (struct saved_contents){.holder = vnode_get(v, row.ino),
                                   .row = row,
                                   .new_place = place,
                                   .session = volume_session(v),
                                   .since_ns = clock_mono_ns()};
    return 0;
}

void rollback_commit(struct vnode *vn, const struct saved_contents *s, int rc)
{
    struct volume *v = vn->v;
    if (!s->holder)
        return;
    if (rc) {
        vnode_put(s->holder);
        if (rc < 0) /* the transaction may have committed */
            orphans_look(v);
        return;
    }
    orphan_add(v, s->row.ino);
    rollback_discard(vn); /* older contents that another mount's change has made obsolete */
    pthread_mutex_lock(&vn->lock);
    vn->rollback.saved = *s;
    vn->rollback.version = s->row.data_version + 1;
    move(vn, ROLLBACK_SAVED);
    __atomic_add_fetch(&v->data->rollbacks, 1, __ATOMIC_RELAXED);
    quota_note_holders(v, 1);
    pthread_mutex_unlock(&vn->lock);
    if (client_session(v->client) != s->session) /* other mounts may have reclaimed them */
        rollback_discard(vn);
}

bool rollback_may_repeat(const struct volume_file *f, const struct inode *n)
{
    struct vnode *vn = f->vn;
    pthread_mutex_lock(&vn->lock);
    /* With an error pending the write will fail, and would leave the file empty. */
    bool due = vn->rollback.state == ROLLBACK_RESTORED && f->errors_seen == vn->errors;
    bool changed = vn->rollback.version != n->data_version;
    if (due && changed)
        move(vn, ROLLBACK_NONE);
    pthread_mutex_unlock(&vn->lock);
    return due && !changed;
}

/* --- flush ------------------------------------------------------------------------------------ */

/* Moves the data of this flush back to the dirty buffer. False: with what was written meanwhile it
 * exceeds the limits of a buffer; other files need the memory; the old contents were discarded; or the
 * session under which it was written has ended. */
static bool defer(struct vnode *vn, uint64_t drops)
{
    pthread_mutex_lock(&vn->lock);
    struct buffer newer = vn->dirty;
    uint64_t bytes = vn->flushing.bytes + newer.bytes;
    bool deferred = vn->rollback.saved.holder && vn->drops == drops && !flushers_crowded(vn->v) &&
                    bytes <= deferred_bytes_max(vn->v) &&
                    buffer_count(&vn->flushing) + buffer_count(&newer) <= EXTENTS_MAX;
    if (deferred) {
        if (vn->rollback.state != ROLLBACK_DEFERRED)
            move(vn, ROLLBACK_DEFERRED);
        vn->dirty = vn->flushing;
        vn->flushing = (struct buffer){0};
        buffer_merge(&vn->dirty, &newer);
        __atomic_add_fetch(vnode_bytes(vn), vn->dirty.bytes - bytes, __ATOMIC_RELAXED);
        vn->drops++;
        vnode_mark_dirty(vn, false);
    }
    pthread_mutex_unlock(&vn->lock);
    return deferred;
}

void txn_exchange_contents(struct txn *t, const struct inode *n, const struct inode *holder)
{
    struct bytes key = KEY(key_inode(n->ino)), other = KEY(key_inode(holder->ino));
    txn_set64(t, key, INODE_CONTENT_ID, inode_content_id(holder));
    txn_set64(t, key, INODE_PLACE, holder->place);
    txn_set_size(t, n, holder->size);
    txn_set64(t, key, INODE_COUNTED, holder->counted);
    txn_max64(t, key, INODE_HI, holder->hi);
    txn_add64(t, key, INODE_DATA_VERSION, 1);
    txn_touch(t, key); /* or kernels would keep their cached pages */
    txn_set64(t, other, INODE_CONTENT_ID, inode_content_id(n));
    txn_set64(t, other, INODE_PLACE, n->place);
    txn_set64(t, other, INODE_HI, n->hi);
    txn_add64(t, other, INODE_DATA_VERSION, 1);
    txn_renew(t, KEY(key_orphan(holder->ino)), BYTES_NONE);
}

/* Exchanges the contents of the file n and the holder. 0, and *n is the file's new row; 1: one of the
 * two has changed; or an errno. */
static int exchange_back(struct vnode *vn, const struct inode *holder, struct inode *n)
{
    struct txn t CLEANUP(txn_finish) = {0};
    txn_same_data(&t, n);
    txn_same_data(&t, holder);
    txn_exchange_contents(&t, n, holder);
    txn_emptied(&t, n);  /* or a job would treat it as a log that has grown */
    volume_freed(vn->v); /* this transaction frees space, so it may wait for some */
    int rc = volume_run(vn->v, &t);
    if (rc)
        return rc;
    n->content_id = holder->content_id;
    n->place = holder->place;
    n->size = holder->size;
    n->counted = holder->counted;
    n->hi = MAX(n->hi, holder->hi);
    n->emptied = ++n->data_version;
    n->mtime = n->ctime = t.reply.time;
    vnode_learn(vn, n);
    return 0;
}

/* Handles ENOSPC. contents: all of the new ones, if they may reuse the space of the old; else NULL.
 * 0: they are stored; 1: another mount has changed the file, so the old contents are being freed: try
 * again; or -ENOSPC, with the state left at RECOVERING if the old contents are back. */
static int recover(struct vnode *vn, const struct buffer *contents)
{
    struct inode n;
    if (!peek(vn).saved.holder || vnode_refresh(vn, &n))
        return -ENOSPC;
    if (contents) /* they also need the space that the failed flush has used */
        drop_tail(vn, &n);
    struct rollback r = take(vn, ROLLBACK_RECOVERING);
    if (!r.saved.holder)
        return -ENOSPC;
    struct inode holder = r.saved.row;
    const uint64_t undone_size = n.size;
    int rc = r.saved.session == volume_session(vn->v) ? n.data_version != r.version : -EIO;
    bool reused = rc == 0 && contents && overwrite_contents(vn->v, &holder, contents) == 0;
    if (rc == 0) /* it fails if the holder is half overwritten: that has another data version */
        rc = exchange_back(vn, &holder, &n);
    if (rc == 0 && reused && n.size < r.saved.row.size)
        free_tail(vn, &n);
    pthread_mutex_lock(&vn->lock);
    vn->rollback.version = n.data_version;
    vn->rollback.undone_size = undone_size;
    if (rc || reused)
        move(vn, ROLLBACK_NONE);
    pthread_mutex_unlock(&vn->lock);
    release(r.saved.holder);
    return rc > 0 || (rc == 0 && reused) ? rc : -ENOSPC;
}

bool rollback_restore(struct vnode *vn)
{
    (void)recover(vn, NULL);
    return peek(vn).state == ROLLBACK_RECOVERING;
}

static bool is_space_short(struct volume *v)
{
    struct space space;
    return volume_space(v, &space) && space.left < SPACE_AMPLE;
}

int rollback_flush(struct vnode *vn, bool complete, bool urgent, uint64_t drops,
                   int (*store)(struct vnode *vn, const struct buffer *b))
{
    const struct buffer *b = &vn->flushing;
    bool first = rollback_is_empty(vn);
    bool may_defer = first && !complete && !urgent,
         may_reuse = first && complete && overwrite_fits(b);
    int rc = -ENOSPC; /* until an attempt succeeds */
    if (may_reuse || (may_defer && !is_space_short(vn->v))) {
        volume_thread_fail_fast(true); /* both are better than waiting for space */
        rc = store(vn, b);
        volume_thread_fail_fast(false);
    }
    if (rc == -ENOSPC && may_defer && defer(vn, drops))
        return 1;
    if (rc == -ENOSPC && !may_reuse)
        rc = store(vn, b);
    if (rc == -ENOSPC)
        rc = recover(vn, may_reuse ? b : NULL);
    return rc > 0 ? store(vn, b) : rc;
}

bool rollback_flush_ended(struct vnode *vn)
{
    if (vn->rollback.state == ROLLBACK_DEFERRED)
        move(vn, ROLLBACK_SAVED);
    if (vn->rollback.state != ROLLBACK_RECOVERING)
        return false;
    move(vn, ROLLBACK_RESTORED);
    return true;
}

/* --- stray blocks ----------------------------------------------------------------------------- */

/* Whether the file n has the blocks under content_id, or may get them back; true if in doubt. Only its
 * latest truncation can be rolled back, and the file's content id is the number of that holder. */
static bool is_reachable(struct volume *v, fs_ino content_id, struct inode n)
{
    for (;;) {
        fs_ino current = inode_content_id(&n);
        struct inode holder;
        if (current == content_id)
            return true;
        int rc = inode_read(v, current, NULL, &holder);
        if (rc ? rc != -ESTALE : inode_content_id(&holder) == content_id)
            return true;
        /* The two inodes may have exchanged their contents back between the reads, so read the
         * first again. */
        if (inode_read(v, n.ino, NULL, &n))
            return true;
        if (inode_content_id(&n) == current)
            return false;
    }
}

void rollback_delete_strays(struct volume *v, struct content c, const struct inode *n, uint64_t off,
                            uint64_t end)
{
    /* Blocks in the inode's shard are written by transactions that compare the inode. */
    if (end <= FS_INODE_STRIPE || is_reachable(v, c.id, *n))
        return;
    GArray *ranges =
        data_ranges(v, c, MAX(off / FS_BLOCK, BLOCKS_WITH_INODE), (end + FS_BLOCK - 1) / FS_BLOCK);
    for (unsigned i = 0; i < ranges->len; i++) {
        const struct block_range *r = &g_array_index(ranges, struct block_range, i);
        struct key lo, hi;
        range_blocks(r->shard, c.id, r->from, r->to, &lo, &hi);
        (void)!delete_range(v, key_view(&lo), key_view(&hi), NULL);
    }
    g_array_free(ranges, TRUE);
}
