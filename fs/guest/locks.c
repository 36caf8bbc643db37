/* SPDX-License-Identifier: Apache-2.0 */
/*
 * flock(2) and fcntl(2) locks of guests: their owners, and when they are released. To the volume
 * all guests of a node are one mount, so lock owners are mapped to ids that no two guest mounts
 * share.
 */
#include "cluster/base/clock.h"
#include "fs/data/data.h"
#include "fs/guest/impl.h"

#define SHM_BYTE    128 /* of SQLite, see fs/lock/lock.c */
#define LOCKERS_MAX 4096

/* The locks that the mount was granted of one file, and has not unlocked. */
struct held {
    fs_ino ino;
    uint64_t session;  /* the node's, when the first was granted */
    GArray *ranges;    /* struct range; never empty */
    uint64_t aborts;   /* guest.aborts then, or when an unlock last waited for those */
    uint64_t since_ns; /* when the first was granted */
};

static void held_destroy(gpointer p)
{
    struct held *h = p;

    g_array_unref(h->ranges);
    g_free(h);
}

void lockers_init(struct guest *g)
{
    g->lockers = lock_owners_create(g->all->volume, LOCKERS_MAX);
    g->held = g_hash_table_new_full(ino_hash, g_int64_equal, NULL, held_destroy);
}

bool locks_held(struct guest *g, fs_ino ino)
{
    pthread_mutex_lock(&g->all->lock);
    bool held = ino ? g_hash_table_contains(g->held, &ino) : g_hash_table_size(g->held) > 0;
    pthread_mutex_unlock(&g->all->lock);
    return held;
}

static gboolean is_held_since(gpointer ino, gpointer held, gpointer since_ns)
{
    return ((const struct held *)held)->since_ns <= *(const uint64_t *)since_ns;
}

unsigned guests_count_locking(struct guests *all, uint64_t since_ns)
{
    unsigned n = 0;

    pthread_mutex_lock(&all->lock);
    for (guint i = 0; i < all->mounts->len; i++) {
        const struct guest *g = all->mounts->pdata[i];
        n += g_hash_table_find(g->held, is_held_since, &since_ns) != NULL;
    }
    pthread_mutex_unlock(&all->lock);
    return n;
}

bool locks_lost(struct guest *g, fs_ino ino)
{
    pthread_mutex_lock(&g->all->lock);
    const struct held *h = g_hash_table_lookup(g->held, &ino);
    const uint64_t session = h ? h->session : 0;
    pthread_mutex_unlock(&g->all->lock);
    return session && session != client_session(g->all->volume->client);
}

/* An unlock needs no session. */
static void record_lock(struct guest *g, fs_ino ino, const struct volume_lock *lock,
                        uint64_t session)
{
    const struct range range = {.owner = lock->owner,
                                .start = lock->start,
                                .end = lock->end,
                                .write = lock->type == F_WRLCK,
                                .flock = lock->flock};

    pthread_mutex_lock(&g->all->lock);
    struct held *h = g_hash_table_lookup(g->held, &ino);
    if (!h) {
        h = g_new(struct held, 1);
        *h = (struct held){ino, session, g_array_new(FALSE, FALSE, sizeof(struct range)), g->aborts,
                           clock_mono_ns()};
        g_hash_table_insert(g->held, &h->ino, h);
    }
    ranges_set(h->ranges, &range, lock->type == F_UNLCK);
    if (h->ranges->len == 0)
        g_hash_table_remove(g->held, &ino);
    pthread_mutex_unlock(&g->all->lock);
}

/* The transaction of an aborted change is still being sent, and must not land under the lock's next holder. */
static int await_aborted(struct guest *g, fs_ino ino, const struct volume_lock *lock)
{
    const struct range owner = {.owner = lock->owner, .flock = lock->flock};
    const uint64_t aborts = g->aborts;

    if (lock->type == F_WRLCK && !lock->flock)
        return 0;
    pthread_mutex_lock(&g->all->lock);
    struct held *h = g_hash_table_lookup(g->held, &ino);
    const bool waits = h && h->aborts < aborts && ranges_have_owner(h->ranges, &owner);
    pthread_mutex_unlock(&g->all->lock);
    if (!waits)
        return 0;
    const int rc = volume_await_abandoned(g->all->volume);
    pthread_mutex_lock(&g->all->lock);
    if (rc == 0 && (h = g_hash_table_lookup(g->held, &ino)))
        h->aborts = MAX(h->aborts, aborts);
    pthread_mutex_unlock(&g->all->lock);
    return rc;
}

/* lock_owners_setlk, and the mount's own record of it. */
static int change_lock(struct op *r, fs_ino ino, const struct volume_lock *lock, bool wait)
{
    const uint64_t session = lock->type == F_UNLCK ? 0 : volume_live_session(r->volume);
    const int rc =
        await_aborted(r->guest, ino, lock) ?: lock_owners_setlk(r->guest->lockers, ino, lock, wait);

    if (rc == 0)
        record_lock(r->guest, ino, lock, session);
    return rc;
}

static uint64_t owner_name(const struct guest *g, bool flock, uint64_t owner)
{
    const uint64_t name[] = {flock, owner};

    return siphash24(&g->owners, bytes_of(name, sizeof(name)));
}

int locks_closed(struct op *r, uint64_t owner)
{
    const struct volume_lock unlock = {
        .owner = owner_name(r->guest, false, owner), .end = UINT64_MAX, .type = F_UNLCK};
    int rc = change_lock(r, r->ino, &unlock, false);

    if (rc == 0) /* else RELEASE tries again */
        (void)lock_owners_set(r->guest->lockers, r->ino, &unlock, 0);
    return rc;
}

/* If it is interrupted, the lock is released with the mount, or else with the session. */
static int release(void *op, fs_ino ino, const struct volume_lock *unlock)
{
    struct guest *g = ((struct op *)op)->guest;
    const int rc =
        await_aborted(g, ino, unlock) ?: lock_owners_setlk(g->lockers, ino, unlock, false);

    record_lock(g, ino, unlock, 0); /* even after a failure, no program relies on the lock */
    return rc;
}

void locks_released(struct op *r, const struct handle *h)
{
    lock_owners_release(r->guest->lockers, h->number, release, r);
}

bool locks_release_all(struct op *r)
{
    struct guest *g = r->guest;

    if (locks_held(g, 0) && (data_settle(r->volume, g->binding.ticket, true) < 0 ||
                             (g->aborts && volume_is_in_doubt(r->volume))))
        return false;
    lock_owners_release(g->lockers, 0, release, r);
    return true;
}

void lockers_free(struct op *r)
{
    lock_owners_destroy(r->guest->lockers);
    g_hash_table_unref(r->guest->held);
}

/* --- waiting ------------------------------------------------------------------------------------ */

/* A request that may not wait still gets a free lock: the waiters may be waiting for its process. */
static int await_lock(struct op *r, const struct volume_lock *lock)
{
    const bool waits = waiter_admit(r);
    const int rc = change_lock(r, r->ino, lock, waits);

    if (waits)
        waiter_leave(r);
    return rc == -EAGAIN ? -ENOLCK : rc;
}

/* --- requests ----------------------------------------------------------------------------------- */

/* An flock belongs to the open file, so its handle is the owner. */
static struct volume_lock lock_of(const struct op *r)
{
    const struct fuse_lk_in *in = &r->in.lk;
    bool flock = in->lk_flags & FUSE_LK_FLOCK;

    return (struct volume_lock){
        .flock = flock,
        .owner = owner_name(r->guest, flock, flock ? in->fh : in->owner),
        .start = flock ? 0 : in->lk.start,
        .end = flock || in->lk.end >= INT64_MAX ? UINT64_MAX : in->lk.end,
        .type = (int)in->lk.type,
        .pid = flock ? r->head.pid : in->lk.pid,
    };
}

/* The volume reports another guest's lock as if it were held on the caller's machine. Corrects
 * that. */
static void hide_other(struct op *r, const struct volume_lock *want, struct volume_lock *found)
{
    if (lock_owners_has(r->guest->lockers, r->ino, found->owner))
        return;
    found->pid = 0;
    if (want->type == F_WRLCK && want->start == SHM_BYTE && want->end == SHM_BYTE)
        found->type = F_WRLCK;
}

int op_getlk(struct op *r)
{
    const struct volume_lock want = lock_of(r);
    struct handle *h CLEANUP(handle_unref) = NULL;
    struct volume_lock found = want;
    int rc = r->rights->read_only ? -ENOLCK : handle_find(r, r->in.lk.fh, O_PATH, &h);

    if (rc == 0)
        rc = lock_owners_getlk(r->guest->lockers, r->ino, &found);
    if (rc)
        return rc;
    if (found.type != F_UNLCK)
        hide_other(r, &want, &found);
    const struct fuse_lk_out out = {.lk = {.start = found.start,
                                           .end = MIN(found.end, INT64_MAX),
                                           .type = (uint32_t)found.type,
                                           .pid = found.pid}};
    op_answer(r, &out, sizeof(out));
    return 0;
}

/* A lock was granted, but the sweep may have closed the file during the wait. Then nobody would release it. */
static int keep_if_open(struct op *r, const struct volume_lock *lock)
{
    const struct volume_lock unlock = {
        .flock = lock->flock, .owner = lock->owner, .end = UINT64_MAX, .type = F_UNLCK};
    struct guest *g = r->guest;

    pthread_mutex_lock(&g->all->lock);
    const bool is_open = g_hash_table_contains(g->handles, &r->in.lk.fh);
    pthread_mutex_unlock(&g->all->lock);
    if (!is_open)
        (void)release(r, r->ino, &unlock);
    return is_open && !locks_lost(g, r->ino) ? 0 : -EIO;
}

static int set_lock(struct op *r, bool wait)
{
    const struct volume_lock lock = lock_of(r);
    bool unlock = lock.type == F_UNLCK;
    struct handle *h CLEANUP(handle_unref) = NULL;
    int access = unlock || lock.flock ? O_PATH : lock.type == F_RDLCK ? O_RDONLY : O_WRONLY;
    int rc = handle_find(r, r->in.lk.fh, access, &h);

    if (rc)
        return rc;
    if (!h->file)
        return -EISDIR;
    if (r->rights->read_only) /* like a read-only volume */
        return unlock ? 0 : -ENOLCK;
    if (unlock) {
        rc = change_lock(r, r->ino, &lock, false);
        if (rc == 0 && lock.flock)
            (void)lock_owners_set(r->guest->lockers, r->ino, &lock, 0);
        return rc;
    }
    if (!lock_owners_set(r->guest->lockers, r->ino, &lock, h->number))
        return -ENOLCK;
    rc = wait ? await_lock(r, &lock) : change_lock(r, r->ino, &lock, false);
    return rc ? rc : keep_if_open(r, &lock);
}

int op_setlk(struct op *r)
{
    return set_lock(r, false);
}

int op_setlkw(struct op *r)
{
    return set_lock(r, true);
}
