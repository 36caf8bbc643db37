/* SPDX-License-Identifier: Apache-2.0 */
/*
 * tar(1) and cp -a set a new file's times, owner and mode between its last write and its close. The times and the owner
 * join the write buffer, and the chmod then stores everything in one transaction. A mode never waits, because other
 * mounts compute their changes from the one that they see.
 *
 * Until the flush, other mounts see an empty private file, and no later change overtakes the buffered ones:
 *
 * - On this mount, each change first calls data_store_pending_attrs. So at most one file has any.
 * - Another mount's change of the file recalls it, and waits for the flush (append_order.c).
 *
 * A recall does not reach a mount that is cut off. So the flush also leaves out the fields that have changed.
 *
 * The changes share the fate of the data. So whatever stores that, or reports its loss, does the same for them.
 */
#include "fs/data/data_impl.h"

#include <stdatomic.h>
#include "cluster/base/clock.h"

#define OWNERS (VOLUME_UID | VOLUME_GID)
/* The kernel's "now" is left out, because only the nodes' clocks give such times. */
#define MAY_JOIN (OWNERS | VOLUME_ATIME | VOLUME_MTIME)
/* After another file's change has waited for a flush, nothing joins for so many times as long. Otherwise programs that
 * run in parallel would take turns. */
#define PAUSE_FACTOR 32

static struct settable settable_of(const struct inode *n)
{
    return (struct settable){.uid = n->uid, .gid = n->gid, .atime = n->atime, .mtime = n->mtime};
}

/* --- applying --------------------------------------------------------------------------------- */

/* If another mount has changed the field, that change came later and stands. */
static bool is_due(uint64_t base, uint64_t wanted, uint64_t stored)
{
    return wanted != base && stored == base;
}

/* The fields of p that are left to set in a file that is stored as n. */
static unsigned due_fields(const struct pending_attrs *p, const struct inode *n)
{
    const struct settable *base = &p->base, *wanted = &p->wanted;
    /* The flush would move the mtime, so even another mount's is set again. But if that mount has stored data, the
     * flush overwrites it, and must show that. Data with the wanted mtime is probably this flush's own, from a try
     * that got ENOSPC and landed all the same. */
    const bool sets_mtime = p->sets_mtime && (n->size == 0 || n->mtime == wanted->mtime);
    return (is_due(base->uid, wanted->uid, n->uid) ? VOLUME_UID : 0) |
           (is_due(base->gid, wanted->gid, n->gid) ? VOLUME_GID : 0) |
           (is_due(base->atime, wanted->atime, n->atime) ? VOLUME_ATIME : 0) |
           (sets_mtime ? VOLUME_MTIME : 0);
}

struct setattr pending_attrs_resolve(const struct pending_attrs *p, const struct inode *n,
                                     const struct setattr *later, struct volume_attr *values)
{
    static const struct volume_caller daemon = {.capable = true};
    struct setattr s = later ? *later : (struct setattr){.who = &daemon};
    *values = s.a ? *s.a : (struct volume_attr){0};
    if (!(s.which & VOLUME_UID))
        values->uid = p->wanted.uid;
    if (!(s.which & VOLUME_GID))
        values->gid = p->wanted.gid;
    if (!(s.which & VOLUME_ATIME))
        values->atime_ns = p->wanted.atime;
    if (!(s.which & VOLUME_MTIME))
        values->mtime_ns = n->mtime == p->base.mtime ? p->wanted.mtime : n->mtime;
    s.which |= due_fields(p, n);
    s.a = values;
    return s;
}

void txn_same_times(struct txn *t, const struct inode *n)
{
    static_assert(INODE_MTIME == INODE_ATIME + 8 && INODE_CTIME == INODE_ATIME + 16,
                  "one compare covers all");
    uint8_t *p = arena_alloc(&t->arena, 24);
    put_le64(p, n->atime);
    put_le64(p + 8, n->mtime);
    put_le64(p + 16, n->ctime);
    txn_bytes_at(t, KEY(key_inode(n->ino)), INODE_ATIME, bytes_of(p, 24));
}

/* --- showing ---------------------------------------------------------------------------------- */

void vnode_overlay_pending_attrs(const struct vnode *vn, const struct inode *stored,
                                 struct inode *n)
{
    /* A change joins under the flush slot, so at most one buffer has any. */
    const struct pending_attrs *p = vn->flushing.attrs.any ? &vn->flushing.attrs : &vn->dirty.attrs;
    if (!p->any)
        return;
    const uint64_t written = n->mtime;
    const bool is_written_since = p == &vn->flushing.attrs && buffer_count(&vn->dirty);
    struct volume_attr values;
    const struct setattr s = pending_attrs_resolve(p, stored, NULL, &values);
    inode_take_setattr(n, &s, n->ctime);
    /* Not by s.which, because `stored` may already be the result of the flush. */
    n->mtime = p->sets_mtime && !is_written_since ? values.mtime_ns : written;
}

/* --- ordering --------------------------------------------------------------------------------- */

bool inode_has_pending_attrs(const struct volume *v, fs_ino ino)
{
    return v->data->pending_ino == ino;
}

/* A group that is down must not stop the changes of all others. A flush that is only slow is waited for. */
static int flush_unless_down(struct volume *v, fs_ino ino)
{
    struct vnode *vn CLEANUP(vnode_put) = vnode_find(v, ino);
    if (!vn || flush_would_hang(vn))
        return 0;
    int rc = vnode_claim_until(vn, clock_mono_ns() + OUTAGE_NS);
    while (rc == -ETIMEDOUT && clock_mono_ns() < vn->progress + OUTAGE_NS)
        rc = vnode_claim_until(vn, vn->progress + OUTAGE_NS);
    if (rc)
        return rc;
    if (inode_has_pending_attrs(v, ino))
        rc = vnode_flush(vn, FLUSH_MODIFY);
    vnode_release(vn);
    return rc;
}

int data_store_pending_attrs(struct volume *v, fs_ino changed)
{
    const fs_ino ino = v->data->pending_ino;
    if (!ino)
        return 0;
    const uint64_t began_ns = clock_mono_ns();
    const int rc = ino == changed ? inode_flush(v, ino, FLUSH_SYNC) : flush_unless_down(v, ino);
    const uint64_t now_ns = clock_mono_ns();
    if (ino != changed)
        v->data->joins_from_ns = now_ns + PAUSE_FACTOR * MIN(now_ns - began_ns, OUTAGE_NS);
    return rc == -EINTR ? rc : 0;
}

/* --- ending ----------------------------------------------------------------------------------- */

static unsigned changed_owners(const struct pending_attrs *p)
{
    return (p->wanted.uid != p->base.uid ? VOLUME_UID : 0) |
           (p->wanted.gid != p->base.gid ? VOLUME_GID : 0);
}

void vnode_end_pending_attrs(struct vnode *vn, const struct pending_attrs *p, int error)
{
    if (error)
        vn->lost_owners |= changed_owners(p);
    vn->v->data->pending_ino = 0;
}

unsigned vnode_unstored_owners(const struct vnode *vn)
{
    return vn->lost_owners | changed_owners(&vn->dirty.attrs) | changed_owners(&vn->flushing.attrs);
}

void vnode_forget_lost_owners(struct vnode *vn, unsigned which)
{
    if (!(vn->lost_owners & which))
        return;
    pthread_mutex_lock(&vn->lock);
    vn->lost_owners &= ~which;
    vnode_save(vn);
    pthread_mutex_unlock(&vn->lock);
}

/* The writer has seen its chown succeed. Its chmod would open the file to the wrong group, or make it setuid root. */
bool vnode_misses_chown(struct vnode *vn, const struct setattr *s)
{
    return (s->which & (VOLUME_MODE | VOLUME_ACL)) && (vn->lost_owners & ~s->which) &&
           vnode_opens(vn);
}

/* --- joining ---------------------------------------------------------------------------------- */

static bool is_new_and_private(const struct inode *n)
{
    return S_ISREG(n->mode) && !(n->mode & 07077) && !n->flags && n->data_version == 0 &&
           n->size == 0;
}

/* Any former owner but root would keep rights that it has lost. Writes are checked against the stored owner's limit. */
static bool may_delay_chown(const struct inode *n)
{
    return n->uid == 0 && !quota_counts_users(n->quota);
}

bool vnode_may_have_chown_elsewhere(const struct vnode *vn, const struct inode *n)
{
    return !vn->is_made_here && is_new_and_private(n) && may_delay_chown(n);
}

/* Appends have no place yet, and a crash repeats an unanswered write without reporting a loss. Other changes may have
 * to wait for the flush, so it must be short. */
static bool can_carry_attrs(const struct buffer *b)
{
    return buffer_count(b) > 0 && !b->tail && !b->waiters && flush_stays_small(b, 0, 0);
}

/* With vnode.lock held. The flush starts from vnode.last, so that must be the current row, too. */
static bool get_base(struct vnode *vn, struct inode *ret)
{
    const struct pending_attrs *p = &vn->dirty.attrs;
    return cache_inode(vn->v->cache, clock_boot_ns(), vn->ino, NULL, ret) == CACHED_VALID &&
           is_new_and_private(ret) && ret->ctime == vn->last.ctime &&
           (!p->any || ret->ctime == p->base_ctime);
}

/* With vnode.lock held. False: s does not qualify, and the buffer is unchanged. */
static bool join(struct vnode *vn, const struct setattr *s)
{
    struct pending_attrs *p = &vn->dirty.attrs;
    struct inode n;
    if (!can_carry_attrs(&vn->dirty) || !get_base(vn, &n) || !append_order_admit(vn))
        return false;
    struct volume_attr values;
    const struct setattr all = p->any ? pending_attrs_resolve(p, &n, s, &values) : *s;
    struct inode after = n;
    inode_take_setattr(&after, &all, 0);
    if ((after.uid != n.uid || after.gid != n.gid) && !may_delay_chown(&n))
        return false;
    fs_ino none = 0;
    if (!p->any && !atomic_compare_exchange_strong(&vn->v->data->pending_ino, &none, vn->ino))
        return false;
    *p = (struct pending_attrs){.any = true,
                                .sets_mtime = all.which & VOLUME_MTIME,
                                .base_ctime = n.ctime,
                                .base = settable_of(&n),
                                .wanted = settable_of(&after)};
    return true;
}

bool vnode_buffer_setattr(struct vnode *vn, const struct setattr *s)
{
    struct volume *v = vn->v;
    if (!s->who->is_writer || (s->which & ~(unsigned)MAY_JOIN) || !vn->is_made_here ||
        volume_has_log(v) || clock_mono_ns() < v->data->joins_from_ns || !vnode_opens(vn) ||
        volume_check_loss(v) || s->session != volume_session(v))
        return false;
    pthread_mutex_lock(&vn->lock);
    const bool joined = join(vn, s);
    if (joined) {
        vnode_note_writer(vn);
        vn->dirty.touch = true;
        vn->touched_ns = clock_wall_ns();
        vn->lost_owners &= ~s->which; /* under this lock, because the buffer may be lost again */
        vnode_save(vn);
    }
    pthread_mutex_unlock(&vn->lock);
    if (joined)
        volume_changes(v, vn->ino);
    return joined;
}
