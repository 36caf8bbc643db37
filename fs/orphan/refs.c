/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Counts a kernel's references to inodes that it has not opened: each reply to a lookup counts
 * until the kernel forgets the inode. A referenced inode is reported as in use to a reclaimer
 * (reclaim.c), so a call that found a file by name can finish whatever happens to the name.
 *
 * A reference *protects* its inode if no reclaimer was told "unused" since the inode last had a
 * link. Two things can break that:
 * - That answer is given between a lookup's read and its counting. Each such answer increments
 *   `ticket`, and a lookup that sees the ticket change reads the link count again.
 * - The session ends, and no reclaimer asks this mount until the next one is registered. The keeper
 *   then scans for orphans. References to those are lost, and all others protect again.
 */
#include "fs/orphan/reclaim.h"

#include "cluster/base/thread.h"
#include "fs/coherence.h"

#define FORGET_NS UINT64_C(50000000) /* an answer to a reclaimer waits so long for the kernel */
#define LOST      UINT64_MAX

void refs_init(struct refs *r)
{
    r->all = g_hash_table_new_full(ino_hash, g_int64_equal, saved_remove, NULL);
    r->dirs = g_hash_table_new_full(ino_hash, g_int64_equal, saved_remove, NULL);
    r->scans = saved_inherit_one(NULL, SAVED_SCANS);
    r->ticket = 1;
    pthread_mutex_init(&r->evict_lock, NULL);
}

void refs_finish(struct refs *r)
{
    pthread_mutex_destroy(&r->evict_lock);
    g_hash_table_destroy(r->all);
    g_hash_table_destroy(r->dirs);
    saved_remove(r->scans);
}

void refs_restore(struct refs *r, struct saved *saved)
{
    saved_inherit_set(saved, SAVED_REF, r->all);
    saved_inherit_set(saved, SAVED_DIRECTORY, r->dirs);
    saved_remove(r->scans);
    r->scans = saved_inherit_one(saved, SAVED_SCANS);
}

/* volume.lock is held. */
static struct saved_ref *find(struct volume *v, fs_ino ino)
{
    return g_hash_table_lookup(v->orphan->refs.all, &ino);
}

/* volume.lock is held. */
static bool protects(struct volume *v, const struct saved_ref *r)
{
    if (!r || r->session == 0 || r->session == LOST)
        return false;
    return r->session == v->session ||
           v->orphan->refs.scans->session[ino_shard(r->ino)] == v->session;
}

/* --- counting --------------------------------------------------------------------------------- */

struct volume_ticket volume_ref_begin(struct volume *v)
{
    pthread_mutex_lock(&v->lock);
    struct volume_ticket t = {v->orphan->refs.ticket, v->registered ? v->session : 0};
    pthread_mutex_unlock(&v->lock);
    return t;
}

/* The reference is counted already, so a mount that unlinks the inode after this read will learn of
 * it. */
static bool confirm(struct volume *v, fs_ino ino)
{
    struct vnode *vn CLEANUP(vnode_put) = vnode_find(v, ino);
    uint64_t session = volume_ref_begin(v).session;
    struct inode n;
    int rc = inode_get(v, ino, NULL, &n);
    if (rc)
        return rc != -ESTALE; /* the caller meets other errors when it uses the inode */
    if (n.nlink == 0 && !(vn && vnode_opens(vn) && vnode_hold(vn, session) == 0))
        return false;
    pthread_mutex_lock(&v->lock);
    struct saved_ref *r = find(v, ino);
    if (r && session == v->session)
        r->session = session;
    pthread_mutex_unlock(&v->lock);
    return true;
}

bool volume_ref(struct volume *v, struct volume_ticket since, const struct volume_attr *a)
{
    pthread_mutex_lock(&v->lock);
    struct saved_ref *r = find(v, a->ino);
    if (!r) {
        r = saved_add(v->saved, SAVED_REF, &(struct saved_ref){.ino = a->ino}, sizeof(*r));
        g_hash_table_add(v->orphan->refs.all, r);
    }
    r->count++;
    if (since.ticket == v->orphan->refs.ticket && since.session == v->session)
        r->session = since.session;
    if (S_ISDIR(a->mode))
        removed_dir_track(v, a);
    /* A directory is deleted with its name, and nobody asks a read-only volume. */
    bool safe = S_ISDIR(a->mode) || v->read_only || protects(v, r);
    pthread_mutex_unlock(&v->lock);
    return safe || confirm(v, a->ino);
}

void volume_unref(struct volume *v, fs_ino ino, uint64_t count)
{
    pthread_mutex_lock(&v->lock);
    struct saved_ref *r = find(v, ino);
    if (r && r->count > count) {
        r->count -= count;
    } else if (r) {
        g_hash_table_remove(v->orphan->refs.all, r);
        removed_dir_untrack(v, ino);
        orphan_released(v, ino);
        if (v->orphan->refs.awaited)
            pthread_cond_signal(&v->orphans.wake);
    }
    pthread_mutex_unlock(&v->lock);
}

bool volume_is_referenced(struct volume *v, fs_ino ino)
{
    pthread_mutex_lock(&v->lock);
    bool is = find(v, ino) != NULL;
    pthread_mutex_unlock(&v->lock);
    return is;
}

bool volume_has_one_ref(struct volume *v, fs_ino ino)
{
    pthread_mutex_lock(&v->lock);
    const struct saved_ref *r = find(v, ino);
    bool one = r && r->count == 1;
    pthread_mutex_unlock(&v->lock);
    return one;
}

bool ref_protects(struct volume *v, fs_ino ino, uint64_t session)
{
    pthread_mutex_lock(&v->lock);
    bool yes = session == v->session && protects(v, find(v, ino));
    pthread_mutex_unlock(&v->lock);
    return yes;
}

/* --- for the keeper --------------------------------------------------------------------------- */

/* A removed directory needs nothing in the cluster: its attributes are in memory
 * (removed_dir.c). */
bool ref_holds(struct volume *v, fs_ino ino)
{
    const struct saved_ref *r = find(v, ino);
    return r && r->session != LOST && !removed_dir_is_tracked(v, ino);
}

void refs_gave_up(struct volume *v)
{
    v->orphan->refs.ticket++;
}

void volume_on_evict(struct volume *v, volume_evict_fn *fn, void *ctx)
{
    pthread_mutex_lock(&v->orphan->refs.evict_lock);
    v->orphan->refs.evict = fn;
    v->orphan->refs.evict_ctx = ctx;
    pthread_mutex_unlock(&v->orphan->refs.evict_lock);
}

/* volume.lock is held. */
static bool only_ref_holds(struct volume *v, fs_ino ino)
{
    return ref_holds(v, ino) && !vnode_peek(v, ino);
}

static void await_forgets(struct volume *v, const GArray *inos)
{
    const uint64_t until_ns = clock_mono_ns() + FORGET_NS;
    pthread_mutex_lock(&v->lock);
    v->orphan->refs.awaited = true;
    for (guint i = 0; i < inos->len && !v->stopping;) {
        if (!only_ref_holds(v, g_array_index(inos, fs_ino, i)))
            i++;
        else if (!cond_wait_until(&v->orphans.wake, &v->lock, until_ns))
            break;
    }
    v->orphan->refs.awaited = false;
    pthread_mutex_unlock(&v->lock);
}

void refs_evict(struct volume *v, const GArray *inos, bool wait)
{
    GArray *held = g_array_new(FALSE, FALSE, sizeof(fs_ino));
    pthread_mutex_lock(&v->lock);
    for (guint i = 0; i < inos->len; i++)
        if (only_ref_holds(v, g_array_index(inos, fs_ino, i)))
            g_array_append_vals(held, &g_array_index(inos, fs_ino, i), 1);
    pthread_mutex_unlock(&v->lock);
    pthread_mutex_lock(&v->orphan->refs.evict_lock);
    bool asked = held->len && v->orphan->refs.evict;
    if (asked)
        v->orphan->refs.evict(v->orphan->refs.evict_ctx, &g_array_index(held, fs_ino, 0),
                              held->len);
    pthread_mutex_unlock(&v->orphan->refs.evict_lock);
    if (asked && wait)
        await_forgets(v, held);
    g_array_free(held, TRUE);
}

bool refs_any(struct volume *v)
{
    pthread_mutex_lock(&v->lock);
    bool any = g_hash_table_size(v->orphan->refs.all) > 0;
    pthread_mutex_unlock(&v->lock);
    return any;
}

void ref_orphaned(struct volume *v, fs_ino ino)
{
    pthread_mutex_lock(&v->lock);
    struct saved_ref *r = find(v, ino);
    if (r && r->session && !protects(v, r))
        r->session = LOST;
    pthread_mutex_unlock(&v->lock);
}

void refs_scanned(struct volume *v, unsigned shard, uint64_t session)
{
    pthread_mutex_lock(&v->lock);
    v->orphan->refs.scans->session[shard] = session;
    pthread_mutex_unlock(&v->lock);
}
