/* SPDX-License-Identifier: Apache-2.0 */
/*
 * tar(1) and cp -a set a new file's times, owner and mode between its last write and its close. These changes join the
 * write buffer, so that they need no transactions of their own.
 *
 * That is safe only while the stored file has never had data, and only its owner may open it. Other mounts then see an
 * empty private file until the flush, so no delay leaves anybody else a right that the change takes away.
 *
 * The changes share the fate of the data. So whatever stores that, or reports its loss, does the same for them.
 */
#include "fs/data/data_impl.h"

#include "cluster/base/clock.h"

/* The kernel's "now" is left out, because only the nodes' clocks give such times. */
#define MAY_JOIN (VOLUME_MODE | VOLUME_ACL | VOLUME_UID | VOLUME_GID | VOLUME_ATIME | VOLUME_MTIME)

static struct settable settable_of(const struct inode *n)
{
    return (struct settable){
        .mode = n->mode, .uid = n->uid, .gid = n->gid, .atime = n->atime, .mtime = n->mtime};
}

/* --- applying --------------------------------------------------------------------------------- */

/* If another mount has changed the field, that change came later and stands. */
static bool is_due(uint64_t base, uint64_t wanted, uint64_t stored)
{
    return wanted != base && stored == base;
}

struct setattr pending_attrs_resolve(const struct pending_attrs *p, const struct inode *n,
                                     struct volume_attr *values)
{
    static const struct volume_caller daemon = {.capable = true};
    const struct settable *base = &p->base, *wanted = &p->wanted;
    struct setattr s = {.who = &daemon, .a = values};
    *values = (struct volume_attr){
        .mode = wanted->mode,
        .uid = wanted->uid,
        .gid = wanted->gid,
        .atime_ns = wanted->atime,
        .mtime_ns = n->mtime == base->mtime ? wanted->mtime : n->mtime,
    };
    if (is_due(base->mode, wanted->mode, n->mode) && !(n->flags & INODE_HAS_ACL))
        s.which |= VOLUME_MODE;
    if (is_due(base->uid, wanted->uid, n->uid))
        s.which |= VOLUME_UID;
    if (is_due(base->gid, wanted->gid, n->gid))
        s.which |= VOLUME_GID;
    if (is_due(base->atime, wanted->atime, n->atime))
        s.which |= VOLUME_ATIME;
    /* The flush would move the mtime, so even another mount's is set again. But if that mount has stored data, the
     * flush overwrites it, and must show that. Data with the wanted mtime is probably this flush's own, from a try
     * that got ENOSPC and landed all the same. */
    if (p->sets_mtime && (n->size == 0 || n->mtime == wanted->mtime))
        s.which |= VOLUME_MTIME;
    return s;
}

void txn_same_times(struct txn *t, const struct inode *n)
{
    static_assert(INODE_MTIME == INODE_ATIME + 8, "one compare covers both");
    uint8_t *p = arena_alloc(&t->arena, 16);
    put_le64(p, n->atime);
    put_le64(p + 8, n->mtime);
    txn_bytes_at(t, KEY(key_inode(n->ino)), INODE_ATIME, bytes_of(p, 16));
}

/* --- showing ---------------------------------------------------------------------------------- */

/* With vnode.lock held. A change joins under the flush slot, so at most one buffer has any. */
static const struct pending_attrs *pending_of(const struct vnode *vn)
{
    return vn->flushing.attrs.any ? &vn->flushing.attrs : &vn->dirty.attrs;
}

void vnode_overlay_pending_attrs(const struct vnode *vn, const struct inode *stored,
                                 struct inode *n)
{
    const struct pending_attrs *p = pending_of(vn);
    if (!p->any)
        return;
    const uint64_t written = n->mtime;
    const bool is_written_since = p == &vn->flushing.attrs && buffer_count(&vn->dirty);
    struct volume_attr values;
    const struct setattr s = pending_attrs_resolve(p, stored, &values);
    inode_take_setattr(n, &s, n->ctime);
    /* Not by s.which, because `stored` may already be the result of the flush. */
    n->mtime = p->sets_mtime && !is_written_since ? values.mtime_ns : written;
}

bool vnode_has_pending_attrs(struct vnode *vn)
{
    pthread_mutex_lock(&vn->lock);
    const bool has = pending_of(vn)->any;
    pthread_mutex_unlock(&vn->lock);
    return has;
}

bool inode_has_pending_attrs(struct volume *v, fs_ino ino)
{
    struct vnode *vn CLEANUP(vnode_put) = vnode_find(v, ino);
    return vn && vnode_has_pending_attrs(vn);
}

/* --- joining ---------------------------------------------------------------------------------- */

static bool is_new_and_private(const struct inode *n)
{
    return S_ISREG(n->mode) && !(n->mode & 07077) && !n->flags && n->data_version == 0 &&
           n->size == 0;
}

/* Appends have no place yet, and a crash repeats an unanswered write without reporting a loss. */
static bool can_carry_attrs(const struct buffer *b)
{
    return buffer_count(b) > 0 && !b->tail && !b->waiters;
}

static bool is_same(struct settable a, struct settable b)
{
    return a.mode == b.mode && a.uid == b.uid && a.gid == b.gid && a.atime == b.atime &&
           a.mtime == b.mtime;
}

/* Adds s to the changes of the file that is stored as n. False: it does not qualify, and *p is unchanged. */
static bool add(struct pending_attrs *p, const struct inode *n, const struct setattr *s)
{
    struct inode after = *n;
    if (p->any) {
        if (!is_same(p->base, settable_of(n)))
            return false;
        struct volume_attr values;
        const struct setattr earlier = pending_attrs_resolve(p, n, &values);
        inode_take_setattr(&after, &earlier, 0);
    }
    inode_take_setattr(&after, s, 0);
    /* Writes are checked against the stored owner's limit. */
    const bool moves_usage = after.uid != n->uid && quota_counts_users(n->quota);
    if ((after.mode & 07000) || after.flags || moves_usage)
        return false;
    *p = (struct pending_attrs){.any = true,
                                .sets_mtime = p->sets_mtime || (s->which & VOLUME_MTIME),
                                .base = settable_of(n),
                                .wanted = settable_of(&after)};
    return true;
}

bool vnode_buffer_setattr(struct vnode *vn, const struct setattr *s)
{
    struct volume *v = vn->v;
    struct inode n;
    if (!s->who->is_writer || (s->which & ~MAY_JOIN) || volume_has_log(v) || !vnode_opens(vn) ||
        volume_check_loss(v) || s->session != volume_session(v) ||
        cache_inode(v->cache, clock_boot_ns(), vn->ino, NULL, &n) != CACHED_VALID ||
        !is_new_and_private(&n))
        return false;
    pthread_mutex_lock(&vn->lock);
    const bool joined = can_carry_attrs(&vn->dirty) && add(&vn->dirty.attrs, &n, s);
    if (joined) {
        vnode_note_writer(vn);
        vn->dirty.touch = true;
        vn->touched_ns = clock_wall_ns();
    }
    pthread_mutex_unlock(&vn->lock);
    if (joined)
        volume_changes(v, vn->ino);
    return joined;
}
