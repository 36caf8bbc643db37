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
    GArray *owners;    /* struct moved_owner, without handle: those of the ranges */
    uint64_t aborts;   /* guest.aborts then, or when an unlock last waited for those */
    uint64_t since_ns; /* when the first was granted */
};

static void held_destroy(gpointer p)
{
    struct held *h = p;

    g_array_unref(h->ranges);
    g_array_unref(h->owners);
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

/* With the lock held. Whether all its locks would move with it. */
static bool can_park(const struct guest *g)
{
    GHashTableIter all;
    gpointer value;
    size_t ranges = 0;

    g_hash_table_iter_init(&all, g->held);
    while (g_hash_table_iter_next(&all, NULL, &value)) {
        const struct held *h = value;
        if (links_is_detached(g, h->ino))
            return false;
        ranges += h->ranges->len;
    }
    return g->parks && g_hash_table_size(g->held) <= PARKED_FILES_MAX &&
           ranges <= PARKED_RANGES_MAX;
}

unsigned guests_count_locking(struct guests *all, uint64_t since_ns, bool has_peer)
{
    const bool may_move = has_peer && guests_can_park(all);
    unsigned n = 0;

    pthread_mutex_lock(&all->lock);
    for (guint i = 0; i < all->mounts->len; i++) {
        const struct guest *g = all->mounts->pdata[i];
        n += g_hash_table_find(g->held, is_held_since, &since_ns) && !(may_move && can_park(g));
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

/* With the lock held, as the next one. */
static struct held *find_or_add(struct guest *g, fs_ino ino, uint64_t session)
{
    struct held *h = g_hash_table_lookup(g->held, &ino);

    if (!h) {
        h = g_new(struct held, 1);
        *h = (struct held){.ino = ino,
                           .session = session,
                           .ranges = g_array_new(FALSE, FALSE, sizeof(struct range)),
                           .owners = g_array_new(FALSE, FALSE, sizeof(struct moved_owner)),
                           .aborts = g->aborts,
                           .since_ns = clock_mono_ns()};
        g_hash_table_insert(g->held, &h->ino, h);
    }
    return h;
}

/* Its index, or the number of owners. */
static guint find_owner(const struct held *h, uint64_t name)
{
    guint i = 0;

    while (i < h->owners->len && g_array_index(h->owners, struct moved_owner, i).name != name)
        i++;
    return i;
}

/* number: the kernel's, of the owner. An unlock needs neither that nor a session. */
static void record_lock(struct guest *g, fs_ino ino, const struct volume_lock *lock,
                        uint64_t session, uint64_t number)
{
    const struct moved_owner owner = {.name = lock->owner, .number = number, .flock = lock->flock};
    const struct range range = {.owner = lock->owner,
                                .start = lock->start,
                                .end = lock->end,
                                .write = lock->type == F_WRLCK,
                                .flock = lock->flock};

    pthread_mutex_lock(&g->all->lock);
    struct held *h = find_or_add(g, ino, session);
    ranges_set(h->ranges, &range, lock->type == F_UNLCK);
    const guint at = find_owner(h, lock->owner);
    if (at == h->owners->len && lock->type != F_UNLCK)
        g_array_append_val(h->owners, owner);
    else if (at < h->owners->len && !ranges_have_owner(h->ranges, &range))
        g_array_remove_index_fast(h->owners, at);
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
        record_lock(r->guest, ino, lock, session, lock->flock ? r->in.lk.fh : r->in.lk.owner);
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

    record_lock(g, ino, unlock, 0, 0); /* even after a failure, no program relies on the lock */
    return rc;
}

void locks_released(struct op *r, const struct handle *h)
{
    lock_owners_release(r->guest->lockers, h->number, release, r);
}

bool locks_may_pass(struct guest *g)
{
    struct volume *v = g->all->volume;

    return !locks_held(g, 0) ||
           (data_settle(v, g->binding.ticket, true) == 0 && !(g->aborts && volume_is_in_doubt(v)));
}

bool locks_release_all(struct op *r)
{
    if (!locks_may_pass(r->guest))
        return false;
    lock_owners_release(r->guest->lockers, 0, release, r);
    return true;
}

void lockers_free(struct op *r)
{
    lock_owners_destroy(r->guest->lockers);
    g_hash_table_unref(r->guest->held);
}

/* --- moves to another node ---------------------------------------------------------------------- */

unsigned locks_count_files(struct guest *g)
{
    pthread_mutex_lock(&g->all->lock);
    const unsigned n = g_hash_table_size(g->held);
    pthread_mutex_unlock(&g->all->lock);
    return n;
}

unsigned locks_count_ranges(struct guest *g, fs_ino ino)
{
    pthread_mutex_lock(&g->all->lock);
    const struct held *h = g_hash_table_lookup(g->held, &ino);
    const unsigned n = h ? h->ranges->len : 0;
    pthread_mutex_unlock(&g->all->lock);
    return n;
}

/* If an owner of a range is left out, the claim fails. */
void locks_describe(struct guest *g, fs_ino ino, GArray *ret_owners, GArray *ret_ranges)
{
    g_autoptr(GArray) lockers = g_array_new(FALSE, FALSE, sizeof(struct moving_owner));

    lock_owners_export(g->lockers, ino, lockers);
    pthread_mutex_lock(&g->all->lock);
    const struct held *h = g_hash_table_lookup(g->held, &ino);
    for (guint i = 0; h && i < lockers->len; i++) {
        const struct moving_owner *locker = &g_array_index(lockers, struct moving_owner, i);
        const guint at = find_owner(h, locker->old_name);
        if (at == h->owners->len || !g_hash_table_contains(g->handles, &locker->handle))
            continue;
        struct moved_owner owner = g_array_index(h->owners, struct moved_owner, at);
        owner.handle = locker->handle;
        g_array_append_val(ret_owners, owner);
    }
    if (h)
        g_array_append_vals(ret_ranges, h->ranges->data, h->ranges->len);
    pthread_mutex_unlock(&g->all->lock);
}

void locks_disown(struct guest *g, fs_ino ino)
{
    g_autoptr(GArray) owners = g_array_new(FALSE, FALSE, sizeof(struct moved_owner));
    g_autoptr(GArray) ranges = g_array_new(FALSE, FALSE, sizeof(struct range));

    locks_describe(g, ino, owners, ranges);
    for (guint i = 0; i < owners->len; i++) {
        const struct moved_owner *owner = &g_array_index(owners, struct moved_owner, i);
        lock_owners_disown(g->lockers, ino, owner->name, owner->flock);
    }
    pthread_mutex_lock(&g->all->lock);
    g_hash_table_remove(g->held, &ino);
    pthread_mutex_unlock(&g->all->lock);
}

int locks_adopt(struct guest *g, struct lock_claim claim, const struct moved_owner *owners)
{
    const uint64_t session = volume_live_session(g->all->volume);
    g_autofree struct moving_owner *moving = g_new(struct moving_owner, claim.n_owners);

    for (size_t i = 0; i < claim.n_owners; i++)
        moving[i] =
            (struct moving_owner){.old_name = owners[i].name,
                                  .new_name = owner_name(g, owners[i].flock, owners[i].number),
                                  .handle = owners[i].handle,
                                  .flock = owners[i].flock};
    claim.owners = moving;
    const int rc = lock_owners_claim(g->lockers, &claim);
    if (rc)
        return rc;
    pthread_mutex_lock(&g->all->lock);
    struct held *h = find_or_add(g, claim.ino, session);
    for (size_t i = 0; i < claim.n_owners; i++) {
        struct moved_owner owner = owners[i];
        owner.name = moving[i].new_name;
        g_array_append_val(h->owners, owner);
        for (size_t k = 0; k < claim.n_held; k++) {
            struct range range = claim.held[k];
            range.owner = owner.name;
            if (claim.held[k].owner == owners[i].name)
                g_array_append_val(h->ranges, range);
        }
    }
    pthread_mutex_unlock(&g->all->lock);
    return 0;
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
