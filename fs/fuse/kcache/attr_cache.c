/* SPDX-License-Identifier: Apache-2.0 */
/*
 * attr_cache.c - which attributes the kernel may cache, and for how long. It uses them for stat(2), for
 * permission checks, and for the size of a file that is read.
 *
 * Only valid attributes get a timeout, which ends before the lease does. They are invalidated before they
 * change: before this mount's write is sent, or the recall for another mount's write is acknowledged.
 * That takes one write(2) to /dev/fuse, which never blocks.
 *
 * An invalidation also makes the kernel discard the replies in flight for that inode. The system call that
 * asked then uses what the kernel had before, which may be older than the call. So attributes get a timeout
 * only once the kernel has them already, from an earlier reply that cannot have been discarded. Attributes
 * without a timeout are never invalidated.
 *
 * Of a directory such a call uses only the mode and the owners; stat(2) shows the reply itself. So a
 * directory gets a timeout at once after this mount has created it or changed its entries.
 *
 * The kernel also caches ACLs, and trusts them as long as the attributes. It forgets them at an invalidation
 * and before it sends a GETATTR, but not for the LOOKUP of a name that it has no dentry for. So one of the
 * replies that precede a timeout must be to a GETATTR. Each permission check sends one.
 *
 * The repeats are not needed while the kernel has had no other attributes since the LOOKUP that gave it its only
 * reference. It then gets an early timeout from the first GETATTR on. That LOOKUP itself gets none: no invalidation
 * reaches an inode that is yet to be created, and one during the creation leaves root as the owner.
 *
 * The kernel starts the timeout when the calling process applies the reply, up to KERNEL_DELAY_NS later.
 */
#include <errno.h>
#include <stdatomic.h>
#include "cluster/base/clock.h"
#include "fs/fuse/kcache/kcache_impl.h"

/* Replies, KERNEL_DELAY_NS apart, that must follow the first. One was requested after the last
 * invalidation, and the next finds it applied. */
#define REPEATS  2
#define RETRY_NS 1000000
/* An early timeout is this much shorter than the time for which it is tracked. A walk needs no more, and its
 * process may then be far later than KERNEL_DELAY_NS. */
#define EARLY_DIVISOR 8

/* During a *walk* the kernel gets many new inodes. Each adds a step to a level that drains in real time, which
 * keeps it above the threshold. */
#define WALK_STEP_NS      UINT64_C(5000000)
#define WALK_THRESHOLD_NS (16 * WALK_STEP_NS)
#define WALK_LEVEL_MAX_NS (64 * WALK_STEP_NS)
/* So many LOOKUPs of a directory show that paths lead through it. rm -r and mv need fewer. */
#define WALK_LOOKUPS 8

/* --- walks ------------------------------------------------------------------------------------ */

/* Racing threads may lose a step, which does no harm. */
static void count_new_inode(struct kcache *k, uint64_t now_ns)
{
    const uint64_t drained_ns = k->walk_drained_ns;

    k->walk_drained_ns = MIN(MAX(drained_ns, now_ns) + WALK_STEP_NS, now_ns + WALK_LEVEL_MAX_NS);
}

static bool is_walking(const struct kcache *k, uint64_t now_ns)
{
    return k->walk_drained_ns > now_ns + WALK_THRESHOLD_NS;
}

/* --- invalidation ----------------------------------------------------------------------------- */

int attr_cache_notify(struct kcache *k, fs_ino ino)
{
    pthread_rwlock_rdlock(&k->device_lock);
    int r = k->device >= 0 ? notify_inval_attr(k->device, ino) : 0;
    pthread_rwlock_unlock(&k->device_lock);
    return r;
}

static bool is_referenced(struct kcache *k, fs_ino ino)
{
    pthread_rwlock_rdlock(&k->device_lock); /* the volume may be closed after kcache_detach */
    const bool referenced = k->device >= 0 && volume_is_referenced(k->volume, ino);
    pthread_rwlock_unlock(&k->device_lock);
    return referenced;
}

/* A reply to LOOKUP that was granted at granted_ns may be about to create the kernel's inode. Then the
 * notification is repeated until that exists. */
static void notify_until_known(struct kcache *k, fs_ino ino, uint64_t granted_ns)
{
    const struct timespec pause = {.tv_nsec = RETRY_NS};

    while (attr_cache_notify(k, ino) == -ENOENT && clock_mono_ns() < granted_ns + KERNEL_DELAY_NS &&
           is_referenced(k, ino))
        (void)nanosleep(&pause, NULL);
}

static void invalidate_inode(struct kcache *k, fs_ino ino)
{
    struct bucket *b = bucket_lock_for_change(k, ino);
    struct inode_entry *e;

    /* A notification that arrived after this change would discard a reply that shows it. */
    while ((e = entry_find(b, ino)) && e->attr.invalidating)
        pthread_cond_wait(&b->changed, &b->lock);
    if (e && !e->attr.is_dir) /* a buffered write does not change the volume's stamp */
        e->attr.stamp = 0;
    if (e)
        e->attr.only = false;
    if (e && clock_mono_ns() < e->attr.until_ns) {
        uint64_t granted_ns = e->attr.granted_ns;
        e->attr.invalidating = true;
        bucket_unlock(b);
        notify_until_known(k, ino, granted_ns);
        pthread_mutex_lock(&b->lock);
        if (e->attr.granted_ns == granted_ns)
            e->attr.until_ns = 0;
        e->attr.invalidating = false;
        pthread_cond_broadcast(&b->changed);
    }
    bucket_unlock(b);
}

static void invalidate_all(struct kcache *k)
{
    g_autoptr(GArray) inos = g_array_new(FALSE, FALSE, sizeof(fs_ino));
    const uint64_t now_ns = clock_mono_ns();

    for (struct bucket *b = k->buckets; b < k->buckets + BUCKETS; b++) {
        pthread_mutex_lock(&b->lock);
        b->changes++;
        for (const struct inode_entry *e = b->entries; e; e = e->next)
            if (now_ns < e->attr.until_ns || e->attr.invalidating)
                g_array_append_val(inos, e->ino);
        bucket_unlock(b);
    }
    for (guint i = 0; i < inos->len; i++)
        invalidate_inode(k, g_array_index(inos, fs_ino, i));
}

void attr_cache_invalidate(struct kcache *k, fs_ino ino)
{
    if (ino)
        invalidate_inode(k, ino);
    else
        invalidate_all(k);
}

/* While the machine is suspended, leases expire but the kernel's timeouts do not. */
void attr_cache_check_suspend(struct kcache *k)
{
    uint64_t boot_ns = clock_boot_ns(), mono_ns = clock_mono_ns();
    uint64_t suspended_ns = boot_ns > mono_ns ? boot_ns - mono_ns : 0; /* at least */

    if (suspended_ns < k->suspended_ns + KERNEL_DELAY_NS)
        return;
    invalidate_all(k);
    k->suspended_ns = suspended_ns;
}

/* --- replies ---------------------------------------------------------------------------------- */

/* Records the first reply with these attributes. False: the kernel may still be using older ones. */
static bool restart(struct cached_attr *c, const struct valid_attr *valid, uint64_t now_ns)
{
    if (now_ns < c->until_ns || c->invalidating)
        return false;
    *c = (struct cached_attr){.stamp = valid->stamp,
                              .since_ns = now_ns,
                              .counted_ns = now_ns,
                              .is_dir = S_ISDIR(valid->attr.mode)};
    return true;
}

void attr_cache_skip_repeats(struct inode_entry *e, const struct valid_attr *valid)
{
    if (restart(&e->attr, valid, clock_mono_ns())) {
        e->attr.repeats = REPEATS;
        e->attr.acl_dropped = true;
    }
}

static bool is_repeated(const struct cached_attr *c)
{
    return c->repeats >= REPEATS && c->acl_dropped;
}

/* Records a reply, and returns its timeout. may_pin: the table has room for an early one. */
static uint64_t record_reply(struct cached_attr *c, const struct valid_attr *valid, bool lookup,
                             bool may_pin)
{
    uint64_t now_ns = clock_mono_ns(), boot_ns = clock_boot_ns();

    if (c->stamp != valid->stamp) {
        c->only = false;
        (void)restart(c, valid, now_ns);
        return 0;
    }
    if (c->repeats < REPEATS && now_ns >= c->counted_ns + KERNEL_DELAY_NS) {
        c->repeats++;
        c->counted_ns = now_ns;
    }
    c->acl_dropped |= (c->repeats > 0 || c->only) && !lookup;
    const bool early = c->only && c->acl_dropped && may_pin;
    if (!(early || is_repeated(c)) || boot_ns + KERNEL_DELAY_NS >= valid->until_ns)
        return 0;
    uint64_t timeout_ns = MIN(ATTR_TIMEOUT_NS, valid->until_ns - boot_ns - KERNEL_DELAY_NS);
    c->granted_ns = now_ns;
    c->until_ns = MAX(c->until_ns, now_ns + timeout_ns + KERNEL_DELAY_NS);
    return is_repeated(c) ? timeout_ns : timeout_ns / EARLY_DIVISOR;
}

void attr_cache_publish(struct kcache *k, _Atomic uint64_t *until_ns)
{
    k->cached_until_ns = until_ns;
}

void attr_cache_disable(struct kcache *k, bool on)
{
    k->disabled = on;
}

/* A name gets a timeout only together with its attributes, and a shorter one. */
static void publish_timeout(struct kcache *k, uint64_t granted_ns)
{
    const uint64_t until_ns = granted_ns + ATTR_TIMEOUT_NS + KERNEL_DELAY_NS;
    uint64_t old_ns = k->cached_until_ns ? *k->cached_until_ns : UINT64_MAX;

    while (old_ns < until_ns &&
           !atomic_compare_exchange_weak(k->cached_until_ns, &old_ns, until_ns))
        ;
}

/* The references are counted under the bucket's lock, so every other reply comes here later. */
static void record_lookup(struct kcache *k, struct inode_entry *e, const struct valid_attr *valid)
{
    if (volume_has_one_ref(k->volume, e->ino)) {
        const uint64_t now_ns = clock_mono_ns();
        e->attr.only = restart(&e->attr, valid, now_ns);
        count_new_inode(k, now_ns);
    }
    if (e->attr.lookups < WALK_LOOKUPS)
        e->attr.lookups++;
}

static bool is_settled(const struct kcache *k, const struct cached_attr *c, uint64_t now_ns)
{
    return (is_repeated(c) && now_ns >= c->since_ns + REPEATS * KERNEL_DELAY_NS) ||
           (c->only && c->lookups == WALK_LOOKUPS && is_walking(k, now_ns));
}

static struct attr_grant grant_for(struct kcache *k, struct volume_attr *a, bool lookup)
{
    struct attr_grant grant = {.ino = a->ino, .began_ns = clock_mono_ns()};
    struct valid_attr valid;
    bool is_valid;

    attr_cache_check_suspend(k);
    struct bucket *b = bucket_lock_valid(k, a->ino, &is_valid, &valid);
    struct inode_entry *e = is_valid ? entry_get(b, a->ino, false) : entry_find(b, a->ino);
    if (e && e->open)
        e->open->attr_requested = true;
    if (e && is_valid && !k->disabled) {
        if (lookup)
            record_lookup(k, e, &valid);
        const bool may_pin = grant.began_ns < e->attr.until_ns || bucket_can_pin(b);
        grant.timeout_ns = record_reply(&e->attr, &valid, lookup, may_pin);
        if (e->attr.only)
            *a = valid.attr;
    } else if (e) {
        e->attr.only = false;
    }
    if (grant.timeout_ns) {
        grant.settled = is_settled(k, &e->attr, grant.began_ns);
        *a = valid.attr;
        publish_timeout(k, e->attr.granted_ns);
    }
    bucket_unlock(b);
    return grant;
}

struct attr_grant attr_cache_grant(struct kcache *k, struct volume_attr *a)
{
    return grant_for(k, a, false);
}

struct attr_grant attr_cache_grant_lookup(struct kcache *k, struct volume_attr *a)
{
    return grant_for(k, a, true);
}

/* If raftfs was stalled, the reply may have arrived after an invalidation or the end of the lease. */
void attr_cache_sent(struct kcache *k, const struct attr_grant *grant)
{
    uint64_t now_ns = clock_mono_ns();

    if (grant->timeout_ns && now_ns > grant->began_ns + KERNEL_DELAY_NS)
        notify_until_known(k, grant->ino, now_ns);
}

/* Every change sets a new ctime. */
static bool is_unchanged(const struct volume_attr *now, const struct volume_attr *created)
{
    return now->ctime_ns == created->ctime_ns && now->mode == created->mode &&
           now->uid == created->uid && now->gid == created->gid;
}

void attr_cache_mkdir(struct kcache *k, const struct volume_attr *dir)
{
    struct valid_attr valid;
    bool is_valid;
    struct bucket *b = bucket_lock_valid(k, dir->ino, &is_valid, &valid);
    struct inode_entry *e =
        is_valid && is_unchanged(&valid.attr, dir) ? entry_get(b, dir->ino, false) : NULL;

    if (e)
        attr_cache_skip_repeats(e, &valid);
    bucket_unlock(b);
}

bool attr_cache_has(struct kcache *k, fs_ino ino)
{
    struct bucket *b = bucket_lock(k, ino);
    const struct inode_entry *e = entry_find(b, ino);
    bool has = e && is_repeated(&e->attr) && clock_mono_ns() < e->attr.until_ns;

    bucket_unlock(b);
    return has;
}
