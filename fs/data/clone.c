/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Clones: extends a file by a range of another one, whose blocks the two then share.
 *
 * KV_CLONE works within one shard, so the target needs the source's place. Few files can change
 * their place. So for an empty target the blocks are cloned into a *holder*, an inode without a name, and
 * the last transaction exchanges the contents of the two. Until then the target is untouched, and after
 * a crash the holder is reclaimed like any unlinked file.
 *
 * A target that is not empty must have that place already. It is extended like by a flush: clean the
 * gap, raise `hi`, write the blocks beyond the end, and raise the size if the data version is unchanged.
 *
 * Blocks 0 and 1 lie with their inode, so they are copied. The source is not locked. Instead its inode is
 * read again when all blocks are cloned, and the clone counts only if it has at most grown by then.
 *
 * Nothing is retried. After any failure the caller copies the bytes, which reports an error that lasts.
 */
#include "fs/data/data_impl.h"

#define CLONE_MIN MIB(1)              /* less is copied faster */
#define CLONE_MAX (UINT64_C(1) << 30) /* of one call, which cannot be interrupted */

struct clone {
    struct vnode *from, *to;
    struct inode source, target; /* as the clone relies on them */
    uint64_t off, end;
    struct buffer head; /* the source's bytes in blocks 0 and 1 */
    uint64_t blocks;    /* that the target gains */
};

/* --- what is cloned --------------------------------------------------------------------------- */

/* Where a clone of at most n bytes ends: with a block or the source, so that the next is aligned. */
static uint64_t end_of(uint64_t source_size, uint64_t off, uint64_t n)
{
    uint64_t end = off + MIN(n, CLONE_MAX);
    return end >= source_size ? source_size : end / FS_BLOCK * FS_BLOCK;
}

/* The first piece may be small, or no later one could be shared. Privileges are left to write(2), which
 * knows who may keep them. */
static bool is_possible(const struct clone *c)
{
    const struct inode *s = &c->source, *t = &c->target;
    if (s->size <= CLONE_MIN || c->end <= c->off || t->size > c->off ||
        (t->mode & (S_ISUID | S_ISGID)) || (t->flags & INODE_CAPABILITY))
        return false;
    return t->size == 0 ||
           (inode_content(t).place == inode_content(s).place && c->end - c->off >= CLONE_MIN);
}

/* The inode as far as is known here, with the size that its buffers give it. */
static bool peek(struct vnode *vn, struct inode *ret)
{
    pthread_mutex_lock(&vn->lock);
    /* After a rollback the writer takes the file for empty, and only a write makes it so again. */
    bool usable = vn->known && vn->rollback.state != ROLLBACK_RESTORED;
    *ret = vn->last;
    ret->size = vnode_size(vn, ret->size);
    pthread_mutex_unlock(&vn->lock);
    return usable && S_ISREG(ret->mode);
}

/* Needs no request, so that a program which copies in small pieces keeps its buffering. */
static bool is_promising(struct clone *c, uint64_t n)
{
    if (c->off % FS_BLOCK || c->off >= FS_FILE_MAX || !peek(c->from, &c->source) ||
        !peek(c->to, &c->target))
        return false;
    c->end = end_of(c->source.size, c->off, n);
    return is_possible(c);
}

/* A clone discards the contents that O_TRUNC has saved (rollback.h). So it must not be followed by writes
 * that fill the disk, as it may if the caller copies piece by piece. */
static bool endangers_rollback(const struct clone *c)
{
    struct volume_attr a;
    struct space space;
    inode_to_attr(&c->source, &a);
    return c->end < MIN(c->source.size, c->off + CLONE_MAX) && rollback_is_empty(c->to) &&
           volume_space(c->to->v, &space) && space.left < a.blocks * 512;
}

/* --- the source ------------------------------------------------------------------------------- */

static int read_head(struct clone *c)
{
    if (c->off >= FS_INODE_STRIPE)
        return 0;
    size_t n = MIN(c->end, FS_INODE_STRIPE) - c->off;
    g_autofree void *p = g_malloc(n);
    uint64_t near = 0;
    int rc = data_read(c->from->v, inode_content(&c->source), p, n, c->off, &near);
    if (rc < 0)
        return rc;
    buffer_write(&c->head, p, n, c->off);
    return 0;
}

/* While the session lives, no mount reclaims the source. */
static int prepare_source(struct clone *c, uint64_t n, uint64_t session)
{
    int rc = c->from->v->snapshot ? 0 : vnode_hold(c->from, session);
    if (rc == 0)
        rc = vnode_flush(c->from, FLUSH_SYNC);
    if (rc == 0)
        rc = vnode_newest(c->from, &c->source);
    if (rc)
        return rc;
    c->end = end_of(c->source.size, c->off, n);
    return is_possible(c) ? read_head(c) : 1;
}

/* 1: bytes of the source have changed, so the blocks may be a mix that it never had. */
static int check_source(const struct clone *c)
{
    struct inode now;
    if (c->from->v->snapshot)
        return 0;
    int rc = vnode_refresh(c->from, &now);
    return rc ? rc : now.data_version - inode_appends(&now) > c->source.data_version;
}

/* Shares the blocks beyond the head with `content`, and adds the head to t. */
static int fill(struct clone *c, struct content content, struct txn *t)
{
    struct volume *v = c->to->v;
    GArray *ranges = data_ranges(v, content, MAX(c->off / FS_BLOCK, BLOCKS_WITH_INODE),
                                 (c->end + FS_BLOCK - 1) / FS_BLOCK);
    int rc = data_clone(v, content.id, inode_content_id(&c->source), c->from->v->snapshot, ranges,
                        &c->blocks);
    g_array_free(ranges, TRUE);
    for (unsigned i = 0; i < buffer_count(&c->head); i++)
        c->blocks += data_put_extent(v, t, content, buffer_at(&c->head, i));
    return rc ? rc : check_source(c);
}

/* --- the target ------------------------------------------------------------------------------- */

static int commit(struct clone *c, struct txn *t)
{
    txn_same_data(t, &c->target);
    txn_head(t, &c->target);
    return volume_run(c->to->v, t);
}

static int create_holder(struct volume *v, const struct inode *holder)
{
    struct txn t CLEANUP(txn_finish) = {0};
    txn_put_inode(&t, holder);
    txn_put(&t, KEY(key_orphan(holder->ino)), BYTES_NONE);
    int rc = volume_run(v, &t);
    if (rc == 0)
        orphan_add(v, holder->ino);
    else
        orphans_look(v); /* the transaction may have committed */
    return rc;
}

static int clone_into_empty(struct clone *c)
{
    struct volume *v = c->to->v;
    struct txn t CLEANUP(txn_finish) = {0};
    struct inode holder = {
        .mode = S_IFREG, .place = inode_content(&c->source).place, .hi = hi_step(c->end)};
    int rc = volume_new_ino(v, c->target.ino, ino_shard(c->target.ino), &holder.ino);
    if (rc)
        return rc;
    struct vnode *in_use UNUSED CLEANUP(vnode_put) = vnode_get(v, holder.ino);
    rc = create_holder(v, &holder);
    if (rc == 0)
        rc = fill(c, inode_content(&holder), &t);
    if (rc)
        return rc;
    txn_same_data(&t, &holder);
    holder.size = c->end;
    holder.counted = 1 + c->blocks;
    txn_exchange_contents(&t, &c->target, &holder);
    return commit(c, &t);
}

/* Frees the blocks that a failed clone has left beyond the end. */
static void clean_up(struct clone *c)
{
    struct inode now;
    if (vnode_refresh(c->to, &now))
        return;
    if (inode_content_id(&now) == inode_content_id(&c->target))
        drop_tail(c->to, &now);
    else
        rollback_delete_strays(c->to->v, inode_content(&c->target), &now, c->off, c->end);
}

static int clone_beyond_end(struct clone *c)
{
    struct inode *n = &c->target;
    struct txn t CLEANUP(txn_finish) = {0};
    struct bytes key = KEY(key_inode(n->ino));
    int rc = clean_tail(c->to->v, n, c->off, NULL);
    if (rc == 0)
        rc = raise_hi(c->to, n, c->end);
    if (rc)
        return rc;
    rc = fill(c, inode_content(n), &t);
    if (rc == 0) {
        txn_set_size(&t, n, c->end);
        if (n->counted)
            txn_add64(&t, key, INODE_COUNTED, (int64_t)c->blocks);
        txn_add64(&t, key, INODE_DATA_VERSION, 1);
        (void)txn_only_appends(&t, n);
        txn_touch(&t, key);
        rc = commit(c, &t);
    }
    if (rc)
        clean_up(c);
    return rc;
}

static int clone_claimed(struct clone *c, uint64_t session)
{
    int rc = vnode_flush(c->to, FLUSH_REWRITE);
    if (rc == 0)
        rc = vnode_newest(c->to, &c->target);
    if (rc)
        return rc;
    if (!is_possible(c) || endangers_rollback(c))
        return 1;
    /* Once begun it ends, as a flush does: an abandoned request could land on top of later writes. */
    struct client_cancel *x = volume_cancel();
    volume_thread_cancel(NULL);
    volume_thread_session(session);
    rc = c->target.size == 0 ? clone_into_empty(c) : clone_beyond_end(c);
    volume_thread_session(0);
    volume_thread_cancel(x);
    if (rc)
        return rc;
    rollback_discard(c->to);
    (void)!vnode_newest(c->to, &c->target); /* or the next change finds out by its compare */
    return 0;
}

int64_t vnode_clone(struct vnode *to, struct vnode *from, uint64_t off, uint64_t n,
                    uint64_t session)
{
    struct clone c = {.from = from, .to = to, .off = off};
    struct quota_hold hold;
    if (!is_promising(&c, n))
        return -EOPNOTSUPP;
    int rc = prepare_source(&c, n, session);
    if (rc == 0) /* the caller's reads then stop at the loss */
        rc = vnode_check_read(from, UINT64_MAX);
    if (rc == 0)
        rc = vnode_may_grow(to, c.end, false, &hold);
    if (rc == 0) {
        rc = vnode_claim(to);
        if (rc == 0) {
            rc = clone_claimed(&c, session);
            vnode_release(to);
        }
        vnode_grown(to, &hold);
    }
    buffer_finish(&c.head);
    if (rc)
        return rc == -EINTR || rc == -EDQUOT ? rc : -EOPNOTSUPP;
    return (int64_t)(c.end - off);
}
