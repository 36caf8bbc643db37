/* SPDX-License-Identifier: Apache-2.0 */
#include "fs/lock/owners.h"

#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include "cluster/base/thread.h"
#include "fs/data/data.h"
#include "fs/lock/lock_claim.h"
#include "fs/schema/schema.h"
#include "fs/saved/records.h"

#define RELEASE_NS UINT64_C(500000000) /* longer than the kernel takes from FLUSH to RELEASE */
#define BUCKETS    256

struct owner {
    fs_ino ino;
    uint64_t id, handle;             /* handle 0: it is closed, but the unlock has failed */
    uint64_t closed_ns;              /* the last FLUSH of the handle; 0: none */
    bool flock, ends;                /* ends: its RELEASE has come */
    struct saved_lock_owner *record; /* or NULL */
};

struct lock_owners {
    struct volume *volume;
    unsigned max;
    struct saved *saved;  /* or NULL */
    pthread_mutex_t lock; /* guards what follows; `releases` may be read atomically without it */
    pthread_cond_t changed;
    GArray *owners;
    uint32_t releases[BUCKETS]; /* by inode: counts the owners that RELEASE has unlocked */
    bool stopped;
    _Atomic uint64_t sound_session;   /* under which no write lock was lost or in doubt */
    _Atomic uint64_t settled_session; /* of the last list of lost locks, if none was in doubt */
    _Atomic bool writers_changed;     /* since that list; written with the lock */
};

static void owner_finish(void *owner)
{
    saved_remove(((struct owner *)owner)->record);
}

struct lock_owners *lock_owners_create(struct volume *borrowed, unsigned max)
{
    struct lock_owners *o = g_new0(struct lock_owners, 1);

    o->volume = borrowed;
    o->max = max;
    o->owners = g_array_new(FALSE, FALSE, sizeof(struct owner));
    g_array_set_clear_func(o->owners, owner_finish);
    pthread_mutex_init(&o->lock, NULL);
    pthread_cond_init(&o->changed, NULL);
    return o;
}

static bool is_writer(const struct owner *w)
{
    return w->record && w->record->exclusive;
}

static void note_change(struct lock_owners *o, const struct owner *w)
{
    if (is_writer(w))
        o->writers_changed = true;
}

static void add(struct lock_owners *o, struct saved_lock_owner *r)
{
    const struct owner w = {
        .ino = r->ino, .id = r->id, .handle = r->handle, .flock = r->flock, .record = r};

    g_array_append_val(o->owners, w);
    note_change(o, &w);
}

void lock_owners_restore(struct lock_owners *o, struct saved *saved)
{
    g_autoptr(GPtrArray) records = saved_inherit(saved, SAVED_LOCK_OWNER);

    o->saved = saved;
    for (guint i = 0; i < records->len; i++) {
        add(o, records->pdata[i]);
        /* Count the owner as just closed: its file may have been closed, with the RELEASE still to
         * come. */
        g_array_index(o->owners, struct owner, i).closed_ns = clock_mono_ns();
    }
}

void lock_owners_destroy(struct lock_owners *o)
{
    if (!o)
        return;
    g_array_unref(o->owners);
    pthread_cond_destroy(&o->changed);
    pthread_mutex_destroy(&o->lock);
    g_free(o);
}

/* With the lock held. NULL: there are no more. */
static struct owner *owner_at(const struct lock_owners *o, guint i)
{
    return i < o->owners->len ? &g_array_index(o->owners, struct owner, i) : NULL;
}

/* With the lock held. Removes the record of an owner, if it has that handle or `handle` is 0. */
static bool forget(struct lock_owners *o, const struct owner *who, uint64_t handle)
{
    const struct owner *w;

    pthread_cond_broadcast(&o->changed);
    for (guint i = 0; (w = owner_at(o, i)); i++)
        if (w->ino == who->ino && w->id == who->id && w->flock == who->flock &&
            (!handle || w->handle == handle)) {
            note_change(o, w);
            g_array_remove_index_fast(o->owners, i);
            return true;
        }
    return false;
}

/* With the lock held. */
static struct owner *find_saved(const struct lock_owners *o, fs_ino ino,
                                const struct volume_lock *lock)
{
    struct owner *w;

    for (guint i = 0; (w = owner_at(o, i)); i++)
        if (w->record && w->ino == ino && w->id == lock->owner && w->flock == lock->flock)
            break;
    return w;
}

/* The record stays, so that neither a later read lock nor a kill hides a write lock. */
static void update(struct owner *w, const struct saved_lock_owner *new)
{
    w->handle = w->record->handle = new->handle;
    w->closed_ns = 0;
    w->ends = false;
    if (new->exclusive) {
        saved_set_lock_time(w->record, sizeof(*new), clock_boot_ns());
        w->record->pid = new->pid;
        w->record->exclusive = true;
    }
}

bool lock_owners_set(struct lock_owners *o, fs_ino ino, const struct volume_lock *lock,
                     uint64_t handle)
{
    const struct saved_lock_owner new = {.ino = ino,
                                         .id = lock->owner,
                                         .handle = handle,
                                         .flock = lock->flock,
                                         .exclusive = lock->type == F_WRLCK,
                                         .pid = lock->pid};

    pthread_mutex_lock(&o->lock);
    struct owner *known = handle ? find_saved(o, ino, lock) : NULL;
    if (known) {
        update(known, &new);
        note_change(o, known);
        pthread_cond_broadcast(&o->changed);
        pthread_mutex_unlock(&o->lock);
        return true;
    }
    (void)forget(o, &(struct owner){.ino = ino, .id = new.id, .flock = new.flock}, 0);
    bool fits = o->owners->len < o->max;
    if (handle && fits) {
        const struct {
            struct saved_lock_owner owner;
            struct saved_lock_time time;
        } record = {new, {clock_boot_ns()}};
        add(o, saved_add(o->saved, SAVED_LOCK_OWNER, &record, sizeof(record)));
    }
    pthread_mutex_unlock(&o->lock);
    return fits;
}

bool lock_owners_has(struct lock_owners *o, fs_ino ino, uint64_t owner)
{
    const struct owner *w;

    pthread_mutex_lock(&o->lock);
    for (guint i = 0; (w = owner_at(o, i)) && (w->ino != ino || w->id != owner); i++)
        ;
    pthread_mutex_unlock(&o->lock);
    return w != NULL;
}

bool lock_owners_has_handle(struct lock_owners *o, uint64_t handle)
{
    const struct owner *w;

    pthread_mutex_lock(&o->lock);
    for (guint i = 0; (w = owner_at(o, i)) && w->handle != handle; i++)
        ;
    pthread_mutex_unlock(&o->lock);
    return w != NULL;
}

void lock_owners_flushed(struct lock_owners *o, uint64_t handle)
{
    struct owner *w;

    pthread_mutex_lock(&o->lock);
    for (guint i = 0; (w = owner_at(o, i)); i++)
        if (w->handle == handle)
            w->closed_ns = clock_mono_ns();
    pthread_mutex_unlock(&o->lock);
}

static uint32_t *releases_of(struct lock_owners *o, fs_ino ino)
{
    return &o->releases[ino_hash(&ino) % BUCKETS];
}

void lock_owners_release(struct lock_owners *o, uint64_t handle, lock_owners_unlock_fn *unlock,
                         void *ctx)
{
    struct owner *w;

    pthread_mutex_lock(&o->lock);
    for (guint i = 0; (w = owner_at(o, i++));) {
        if (handle && w->handle != handle)
            continue;
        const struct owner was = {.ino = w->ino, .id = w->id, .flock = w->flock};
        const struct volume_lock all = {
            .flock = w->flock, .owner = w->id, .end = UINT64_MAX, .type = F_UNLCK};
        w->ends = true;
        pthread_mutex_unlock(&o->lock);
        int rc = unlock(ctx, was.ino, &all);
        pthread_mutex_lock(&o->lock);
        if (forget(o, &was, handle) && rc < 0 && handle)
            g_array_append_val(o->owners, was);
        __atomic_add_fetch(releases_of(o, was.ino), 1, __ATOMIC_RELEASE);
        i = 0; /* others may have changed the table */
    }
    pthread_mutex_unlock(&o->lock);
}

/* With the lock held. */
static bool may_end(const struct lock_owners *o, fs_ino ino, uint64_t now)
{
    const struct owner *w;

    for (guint i = 0; (w = owner_at(o, i)); i++)
        if (w->ino == ino && (w->ends || (w->closed_ns && now < w->closed_ns + RELEASE_NS)))
            return true;
    return false;
}

/* After a lock was refused, waits for a release that may be on its way. Returns true if the caller
 * should try again. `seen` is the count of releases before the attempt; *until_ns is 0 at the first
 * call. */
static bool release_awaited(struct lock_owners *o, fs_ino ino, uint32_t seen, uint64_t *until_ns)
{
    *until_ns = *until_ns ? *until_ns : clock_mono_ns() + RELEASE_NS;
    bool ended;

    pthread_mutex_lock(&o->lock);
    while (!(ended = *releases_of(o, ino) != seen) && clock_mono_ns() < *until_ns &&
           may_end(o, ino, clock_mono_ns()) && !o->stopped)
        cond_wait_until(&o->changed, &o->lock, *until_ns);
    pthread_mutex_unlock(&o->lock);
    return ended && clock_mono_ns() < *until_ns;
}

bool lock_owners_is_empty(struct lock_owners *o)
{
    pthread_mutex_lock(&o->lock);
    const bool is_empty = o->owners->len == 0;
    pthread_mutex_unlock(&o->lock);
    return is_empty;
}

static GArray *list_writers(struct lock_owners *o)
{
    GArray *writers = g_array_new(FALSE, FALSE, sizeof(struct lost_lock));
    const struct owner *w;

    pthread_mutex_lock(&o->lock);
    o->writers_changed = false;
    for (guint i = 0; (w = owner_at(o, i)); i++) {
        if (!is_writer(w))
            continue;
        const struct lost_lock lock = {.ino = w->ino,
                                       .handle = w->handle,
                                       .locked_ns = saved_lock_time(w->record, sizeof(*w->record)),
                                       .locker = w->record->pid};
        g_array_append_val(writers, lock);
    }
    pthread_mutex_unlock(&o->lock);
    return writers;
}

/* Files are suspended or lost before the volume has its next session, and lost before their suspension ends. */
void lock_owners_list_lost(struct lock_owners *o, GArray *ret)
{
    const uint64_t session = volume_session(o->volume);
    const guint before = ret->len;
    bool is_settled = true;

    if (session == o->sound_session)
        return;
    g_autoptr(GArray) writers = list_writers(o);
    for (guint i = 0; i < writers->len; i++) {
        struct lost_lock *lock = &g_array_index(writers, struct lost_lock, i);
        struct vnode *vn CLEANUP(vnode_put) = vnode_find(o->volume, lock->ino);
        if (!vn || vn->never_linked)
            continue;
        const bool is_suspended = vn->suspended;
        lock->is_in_doubt = !__atomic_load_n(&vn->lost, __ATOMIC_ACQUIRE);
        if (is_suspended || !lock->is_in_doubt)
            g_array_append_val(ret, *lock);
        is_settled &= !(is_suspended && lock->is_in_doubt);
    }
    if (ret->len == before)
        o->sound_session = session;
    o->settled_session = is_settled ? session : 0;
}

bool lock_owners_lost_are_unchanged(struct lock_owners *o)
{
    return !o->writers_changed && volume_session(o->volume) == o->settled_session;
}

void lock_owners_export(struct lock_owners *o, fs_ino ino, GArray *ret)
{
    const struct owner *w;

    pthread_mutex_lock(&o->lock);
    for (guint i = 0; (w = owner_at(o, i)); i++) {
        const struct moving_owner m = {.old_name = w->id, .handle = w->handle, .flock = w->flock};
        if (w->ino == ino && w->handle)
            g_array_append_val(ret, m);
    }
    pthread_mutex_unlock(&o->lock);
}

void lock_owners_disown(struct lock_owners *o, fs_ino ino, uint64_t old_name, bool flock)
{
    pthread_mutex_lock(&o->lock);
    (void)forget(o, &(struct owner){.ino = ino, .id = old_name, .flock = flock}, 0);
    pthread_mutex_unlock(&o->lock);
    locks_disown_owner(o->volume, ino, &(struct range){.owner = old_name, .flock = flock});
}

static int record_claimant(struct lock_owners *o, const struct lock_claim *claim,
                           const struct moving_owner *m)
{
    struct volume_lock lock = {.flock = m->flock, .owner = m->new_name, .type = F_RDLCK};

    for (size_t i = 0; i < claim->n_held && lock.type != F_WRLCK; i++)
        if (claim->held[i].owner == m->old_name && claim->held[i].write)
            lock.type = F_WRLCK;
    if (!m->handle)
        return -EINVAL;
    return lock_owners_set(o, claim->ino, &lock, m->handle) ? 0 : -ENOLCK;
}

int lock_owners_claim(struct lock_owners *o, const struct lock_claim *claim)
{
    int rc = 0;

    for (size_t i = 0; i < claim->n_owners && rc == 0; i++)
        rc = record_claimant(o, claim, &claim->owners[i]);
    return rc ? rc : locks_claim(o->volume, claim);
}

int lock_owners_getlk(struct lock_owners *o, fs_ino ino, struct volume_lock *lock)
{
    const struct volume_lock want = *lock;

    for (uint64_t until_ns = 0;; *lock = want) {
        uint32_t seen = __atomic_load_n(releases_of(o, ino), __ATOMIC_ACQUIRE);
        int rc = volume_getlk(o->volume, ino, lock);
        if (rc || lock->type == F_UNLCK || !release_awaited(o, ino, seen, &until_ns))
            return rc;
    }
}

int lock_owners_setlk(struct lock_owners *o, fs_ino ino, const struct volume_lock *lock, bool wait)
{
    for (uint64_t until_ns = 0;;) {
        uint32_t seen = __atomic_load_n(releases_of(o, ino), __ATOMIC_ACQUIRE);
        int rc = volume_setlk(o->volume, ino, lock, wait);
        if (rc != -EAGAIN || !release_awaited(o, ino, seen, &until_ns))
            return rc;
    }
}

void lock_owners_stop_waiting(struct lock_owners *o)
{
    pthread_mutex_lock(&o->lock);
    o->stopped = true;
    pthread_cond_broadcast(&o->changed);
    pthread_mutex_unlock(&o->lock);
}
