/* SPDX-License-Identifier: Apache-2.0 */
#include "fs/guest/lease_table.h"

#include <pthread.h>
#include <sys/stat.h>
#include "cluster/base/clock.h"
#include "fs/change/change.h"
#include "fs/coherence.h"
#include "fs/core/core.h"
#include "fs/schema/schema.h"

#define ALL_HOLDERS UINT64_MAX

struct granted_lease {
    fs_ino ino;
    uint64_t until_ns;
    uint64_t holder;
    uint16_t generation;
    bool is_walked_file;
};

struct barred_inode {
    fs_ino ino;
    uint64_t until_ns;
};

struct lease_table {
    struct volume *volume;
    pthread_mutex_t lock; /* a leaf; guards what follows, and lease_holder.changes */
    GArray *leases;       /* struct granted_lease, oldest first. They are short, and so few. */
    GHashTable *barred;   /* a set of struct barred_inode */
    struct {
        uint64_t holder, until_ns;
    } barred_walks; /* they lease no files */
    uint64_t paused_until_ns;
    uint64_t last_holder;
};

/* --- with the lock held --- */

static struct granted_lease *lease_at(const struct lease_table *t, guint i)
{
    return &g_array_index(t->leases, struct granted_lease, i);
}

static void drop_expired(struct lease_table *t, uint64_t now_ns)
{
    guint n = 0;

    while (n < t->leases->len && lease_at(t, n)->until_ns <= now_ns)
        n++;
    if (n > 0)
        g_array_remove_range(t->leases, 0, n);
}

/* When the last lease on the inode expires; ino 0: on any. 0: there is none. */
static uint64_t end_of_leases(const struct lease_table *t, fs_ino ino)
{
    for (guint i = t->leases->len; i-- > 0;)
        if (ino == 0 || lease_at(t, i)->ino == ino)
            return lease_at(t, i)->until_ns;
    return 0;
}

static gboolean bar_is_over(gpointer barred, gpointer value UNUSED, gpointer now_ns)
{
    return ((const struct barred_inode *)barred)->until_ns <= *(const uint64_t *)now_ns;
}

static void bar_walks_over(struct lease_table *t, fs_ino ino, uint64_t now_ns)
{
    for (guint i = 0; i < t->leases->len; i++) {
        const struct granted_lease *lease = lease_at(t, i);
        if (lease->ino != ino || !lease->is_walked_file)
            continue;
        const bool bars_another =
            now_ns < t->barred_walks.until_ns && t->barred_walks.holder != lease->holder;
        t->barred_walks.holder = bars_another ? ALL_HOLDERS : lease->holder;
        t->barred_walks.until_ns = now_ns + LEASE_BAR_NS;
    }
}

static bool bars_walks_of(const struct lease_holder *h, uint64_t now_ns)
{
    const struct lease_table *t = h->table;

    return now_ns < t->barred_walks.until_ns &&
           (t->barred_walks.holder == h->id || t->barred_walks.holder == ALL_HOLDERS);
}

static void pause_for_change(struct lease_table *t, fs_ino ino, uint64_t now_ns)
{
    const struct barred_inode barred = {ino, now_ns + LEASE_BAR_NS};

    if (t->paused_until_ns <= now_ns)
        g_hash_table_foreach_remove(t->barred, bar_is_over, &now_ns);
    t->paused_until_ns = now_ns + LEASE_PAUSE_NS;
    if (ino)
        g_hash_table_add(t->barred, g_memdup2(&barred, sizeof(barred)));
    bar_walks_over(t, ino, now_ns);
}

/* A mount would not use a lease that it gets during its own change, but that change would wait for it. */
static bool admits(const struct lease_holder *h, fs_ino ino, uint64_t now_ns)
{
    struct lease_table *t = h->table;
    const struct barred_inode *barred = g_hash_table_lookup(t->barred, &ino);

    drop_expired(t, now_ns);
    return h->changes == 0 && t->paused_until_ns <= now_ns && t->leases->len < LEASES_MAX &&
           (!barred || barred->until_ns <= now_ns);
}

/* --- changes --- */

static void sleep_until(uint64_t until_ns)
{
    for (uint64_t now_ns = clock_boot_ns(); now_ns < until_ns; now_ns = clock_boot_ns()) {
        const struct timespec rest = clock_timespec(until_ns - now_ns);
        (void)nanosleep(&rest, NULL);
    }
}

static void on_change(void *table, const struct change *change)
{
    struct lease_table *t = table;

    pthread_mutex_lock(&t->lock);
    const uint64_t now_ns = clock_boot_ns();
    drop_expired(t, now_ns);
    const uint64_t until_ns = end_of_leases(t, change->ino);
    if (until_ns)
        pause_for_change(t, change->ino, now_ns);
    pthread_mutex_unlock(&t->lock);
    if (until_ns)
        sleep_until(until_ns);
}

void lease_holder_begin_change(struct lease_holder *h, uint16_t generation)
{
    struct lease_table *t = h->table;
    guint kept = 0;

    pthread_mutex_lock(&t->lock);
    h->changes++;
    for (guint i = 0; i < t->leases->len; i++) {
        const struct granted_lease lease = *lease_at(t, i);
        if (lease.holder != h->id || lease.generation != generation)
            *lease_at(t, kept++) = lease;
    }
    g_array_set_size(t->leases, kept);
    pthread_mutex_unlock(&t->lock);
}

void lease_holder_end_change(struct lease_holder *h)
{
    pthread_mutex_lock(&h->table->lock);
    ASSERT(h->changes > 0);
    h->changes--;
    pthread_mutex_unlock(&h->table->lock);
}

/* --- grants --- */

bool lease_may_be_granted(const struct lease_holder *h, fs_ino ino)
{
    pthread_mutex_lock(&h->table->lock);
    const bool may = admits(h, ino, clock_boot_ns());
    pthread_mutex_unlock(&h->table->lock);
    return may;
}

unsigned lease_count_spare(const struct lease_holder *h)
{
    const unsigned most = LEASES_MAX / 4 * 3;

    pthread_mutex_lock(&h->table->lock);
    const unsigned spare =
        admits(h, 0, clock_boot_ns()) ? most - MIN(h->table->leases->len, most) : 0;
    pthread_mutex_unlock(&h->table->lock);
    return spare;
}

/* Returns when the lease expires; 0: it is refused. */
static uint64_t record(const struct lease_holder *h, uint16_t generation, fs_ino ino,
                       bool is_walked_file)
{
    struct lease_table *t = h->table;

    pthread_mutex_lock(&t->lock);
    const uint64_t now_ns = clock_boot_ns();
    const bool may = admits(h, ino, now_ns) && !(is_walked_file && bars_walks_of(h, now_ns));
    const struct granted_lease lease = {ino, now_ns + LEASE_HOLD_NS, h->id, generation,
                                        is_walked_file};
    if (may)
        g_array_append_val(t->leases, lease);
    pthread_mutex_unlock(&t->lock);
    return may ? lease.until_ns : 0;
}

/* The volume invalidates an inode before it announces the change. So either the second look finds the inode invalid,
 * or the change finds the lease. The first look only avoids a useless record. An inode without a name gets no lease,
 * because a close would have to wait for it. */
static bool grant(const struct lease_holder *h, uint16_t generation, fs_ino ino, bool is_entry,
                  struct lease_grant *ret)
{
    struct volume *v = h->table->volume;
    struct valid_attr valid;

    if (!volume_get_valid_attr(v, ino, &valid) || valid.attr.nlink == 0)
        return false;
    const uint64_t until_ns = record(h, generation, ino, is_entry && !S_ISDIR(valid.attr.mode));
    if (!until_ns || !volume_get_valid_attr(v, ino, &valid) || valid.until_ns < until_ns)
        return false;
    *ret = (struct lease_grant){valid.attr, until_ns};
    return true;
}

bool lease_grant(const struct lease_holder *h, uint16_t generation, fs_ino ino,
                 struct lease_grant *ret)
{
    return grant(h, generation, ino, false, ret);
}

bool lease_grant_entry(const struct lease_holder *h, uint16_t generation, fs_ino ino,
                       struct lease_grant *ret)
{
    return grant(h, generation, ino, true, ret);
}

/* --- life --- */

void lease_holder_init(struct lease_holder *h, struct lease_table *t)
{
    pthread_mutex_lock(&t->lock);
    *h = (struct lease_holder){.table = t, .id = ++t->last_holder};
    pthread_mutex_unlock(&t->lock);
}

struct lease_table *lease_table_create(struct volume *volume)
{
    struct lease_table *t = g_new0(struct lease_table, 1);

    t->volume = volume;
    pthread_mutex_init(&t->lock, NULL);
    t->leases = g_array_new(FALSE, FALSE, sizeof(struct granted_lease));
    t->barred = g_hash_table_new_full(ino_hash, g_int64_equal, g_free, NULL);
    change_subscribe(volume->changes, CHANGE_INODE | CHANGE_NAME | CHANGE_DATA, on_change, t);
    return t;
}

void lease_table_destroy(struct lease_table *t)
{
    if (!t)
        return;
    on_change(t, &(struct change){.kind = CHANGE_INODE});
    change_unsubscribe(t->volume->changes, on_change, t);
    g_hash_table_unref(t->barred);
    g_array_unref(t->leases);
    pthread_mutex_destroy(&t->lock);
    g_free(t);
}
