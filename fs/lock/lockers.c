/* SPDX-License-Identifier: Apache-2.0 */
#include "fs/lock/lockers.h"

#include "fs/lock/lock_delegation.h"
#include "fs/saved/records.h"

struct locker {
    uint64_t owner;
    uint64_t mark;    /* steps when a lock is asked for, and when it may have been got */
    unsigned unlocks; /* under way */
    bool flock;
    struct saved_lock_owner *record;
};

static void locker_finish(void *locker)
{
    saved_remove(((struct locker *)locker)->record);
}

/* With vnode.lock held, as the next one. NULL: it took none. */
static struct locker *find_locker(struct vnode *vn, const struct range *r)
{
    GArray *lockers = locks_of(vn)->lockers;
    for (unsigned i = 0; lockers && i < lockers->len; i++) {
        struct locker *l = &g_array_index(lockers, struct locker, i);
        if (l->owner == r->owner && l->flock == r->flock)
            return l;
    }
    return NULL;
}

/* Each entry of lockers holds a reference on the vnode. */
static struct locker *add_locker(struct vnode *vn, const struct range *r, bool holds_none)
{
    struct locker fresh = {.owner = r->owner, .flock = r->flock};
    const struct saved_lock_owner record = {
        .ino = vn->ino, .id = r->owner, .flock = r->flock, .holds_none = holds_none};
    fresh.record = saved_add(vn->v->saved, SAVED_LOCKER, &record, sizeof(record));
    if (!vn->locks->lockers) {
        vn->locks->lockers = g_array_new(FALSE, FALSE, sizeof(struct locker));
        g_array_set_clear_func(vn->locks->lockers, locker_finish);
    }
    g_array_append_val(vn->locks->lockers, fresh);
    pthread_mutex_lock(&vn->v->lock);
    vn->refs++;
    pthread_mutex_unlock(&vn->v->lock);
    return &g_array_index(vn->locks->lockers, struct locker, vn->locks->lockers->len - 1);
}

static uint64_t mark_locker(struct vnode *vn, const struct range *r)
{
    struct locker *l = find_locker(vn, r);
    if (!l && vn->lost)
        return 0;
    if (!l)
        l = add_locker(vn, r, true);
    return l->mark = ++vn->locks->marks;
}

/* A request that failed may still be carried out, so an owner counts as one before it asks. While
 * an unlock of its own is under way it waits: after a close that was answered early the kernel may
 * call another process by the same name. */
int lock_begins(struct vnode *vn, const struct range *r, bool *ret_held, uint64_t *ret_mark)
{
    const struct locker *l;
    int rc = 0;
    pthread_mutex_lock(&vn->lock);
    while ((l = find_locker(vn, r)) && l->unlocks && rc == 0)
        rc = vnode_wait(vn);
    *ret_held = l != NULL;
    if (rc == 0)
        *ret_mark = mark_locker(vn, r);
    pthread_mutex_unlock(&vn->lock);
    return rc;
}

bool unlock_begins(struct vnode *vn, const struct range *r, uint64_t *ret_mark)
{
    pthread_mutex_lock(&vn->lock);
    struct locker *l = find_locker(vn, r);
    if (l) {
        l->unlocks++;
        *ret_mark = l->mark;
    }
    pthread_mutex_unlock(&vn->lock);
    return l != NULL;
}

/* Forgets an owner that has no locks left. If its mark has changed, another of its threads has
 * asked for a lock meanwhile, so the owner stays. */
void forget_locker(struct vnode *vn, const struct range *r, uint64_t mark)
{
    pthread_mutex_lock(&vn->lock);
    struct locker *l = find_locker(vn, r);
    bool gone = l && l->mark == mark && l->unlocks == 0;
    if (gone)
        g_array_remove_index_fast(
            vn->locks->lockers, (guint)(l - &g_array_index(vn->locks->lockers, struct locker, 0)));
    if (gone && vn->locks->lockers->len == 0)
        g_array_unref(TAKE(vn->locks->lockers));
    pthread_mutex_unlock(&vn->lock);
    if (gone)
        vnode_put(vn);
}

void unlock_ended(struct vnode *vn, const struct range *r)
{
    pthread_mutex_lock(&vn->lock);
    struct locker *l = find_locker(vn, r);
    if (l && l->unlocks) /* else the session ended meanwhile */
        l->unlocks--;
    pthread_cond_broadcast(&vn->changed);
    pthread_mutex_unlock(&vn->lock);
}

/* Marks the owner again after a lock request, because the lock may have been granted while another
 * of the owner's threads unlocked. */
int lock_ended(struct vnode *vn, const struct range *r, int rc)
{
    pthread_mutex_lock(&vn->lock);
    /* While the client has the session, the handling of its end is still to come, and sees the grant. */
    if (rc == 0 && client_session(vn->v->client) != r->session)
        rc = -EIO;
    if (mark_locker(vn, r) && rc == 0)
        find_locker(vn, r)->record->holds_none = false;
    pthread_mutex_unlock(&vn->lock);
    return rc;
}

void locker_will_hold(struct vnode *vn, const struct range *r, bool some)
{
    pthread_mutex_lock(&vn->lock);
    struct locker *l = find_locker(vn, r);
    if (l)
        l->record->holds_none = !some;
    pthread_mutex_unlock(&vn->lock);
}

bool locker_exists(struct vnode *vn, const struct range *r)
{
    return find_locker(vn, r) != NULL;
}

bool vnode_has_lockers(const struct vnode *vn)
{
    return vn->locks && vn->locks->lockers;
}

bool vnode_holds_locks(const struct vnode *vn)
{
    for (guint i = 0; vnode_has_lockers(vn) && i < vn->locks->lockers->len; i++)
        if (!g_array_index(vn->locks->lockers, struct locker, i).record->holds_none)
            return true;
    return false;
}

void lockers_restore(struct volume *v)
{
    g_autoptr(GPtrArray) records = saved_inherit(v->saved, SAVED_LOCKER);
    for (guint i = 0; i < records->len; i++) {
        struct saved_lock_owner *old = records->pdata[i];
        const struct range r = {.owner = old->id, .flock = old->flock};
        struct vnode *vn CLEANUP(vnode_put) = vnode_get(v, old->ino);
        pthread_mutex_lock(&vn->lock);
        if (!find_locker(vn, &r))
            (void)add_locker(vn, &r, old->holds_none);
        pthread_mutex_unlock(&vn->lock);
        saved_remove(old);
    }
}

unsigned vnode_forget_lockers(struct vnode *vn)
{
    if (!vnode_has_lockers(vn))
        return 0;
    unsigned n = vn->locks->lockers->len;
    g_array_unref(TAKE(vn->locks->lockers));
    return n;
}
