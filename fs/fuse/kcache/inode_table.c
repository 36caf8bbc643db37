/* SPDX-License-Identifier: Apache-2.0 */
/*
 * inode_table.c - the bounded hash table of entries, with a lock for each bucket.
 *
 * It does not follow the kernel's FORGETs. An entry that the kernel no longer relies on stays until its
 * bucket is full. Evicting it costs only requests: the attributes must be repeated before they get a
 * timeout again, and the next open drops the pages.
 */
#include "cluster/base/clock.h"
#include "fs/fuse/kcache/kcache_impl.h"

static struct bucket *bucket_of(struct kcache *k, fs_ino ino)
{
    return &k->buckets[(ino * UINT64_C(0x9e3779b97f4a7c15)) >> (64 - BUCKET_BITS)];
}

struct bucket *bucket_lock(struct kcache *k, fs_ino ino)
{
    struct bucket *b = bucket_of(k, ino);

    pthread_mutex_lock(&b->lock);
    return b;
}

void bucket_unlock(struct bucket *b)
{
    pthread_mutex_unlock(&b->lock);
}

struct bucket *bucket_lock_for_change(struct kcache *k, fs_ino ino)
{
    struct bucket *b = bucket_lock(k, ino);

    b->changes++;
    return b;
}

/* A change first makes the attributes invalid in the volume, then counts itself in the bucket. So if they
 * were valid and the count is still the same, its subscriber has yet to lock the bucket. */
struct bucket *bucket_lock_valid(struct kcache *k, fs_ino ino, bool *ret_valid,
                                 struct valid_attr *ret)
{
    struct bucket *b = bucket_of(k, ino);

    for (;;) {
        uint64_t changes = b->changes;
        *ret_valid = volume_get_valid_attr(k->volume, ino, ret);
        pthread_mutex_lock(&b->lock);
        if (!*ret_valid || b->changes == changes)
            return b;
        pthread_mutex_unlock(&b->lock);
    }
}

struct inode_entry *entry_find(struct bucket *b, fs_ino ino)
{
    struct inode_entry **at = &b->entries;

    while (*at && (*at)->ino != ino)
        at = &(*at)->next;
    struct inode_entry *e = *at;
    if (e && e != b->entries) {
        *at = e->next;
        e->next = b->entries;
        b->entries = e;
    }
    return e;
}

struct open_pages *entry_find_open(struct bucket *b, fs_ino ino)
{
    const struct inode_entry *e = entry_find(b, ino);

    return e ? e->open : NULL;
}

void entry_destroy(struct inode_entry *e)
{
    ASSERT(!e->open);
    block_lease_destroy(e->pages.lease);
    g_free(e->name);
    g_free(e);
}

static bool kernel_relies_on(const struct inode_entry *e)
{
    return e->attr.invalidating || (e->name && e->name->linked) ||
           (e->attr.until_ns && clock_mono_ns() < e->attr.until_ns);
}

bool bucket_can_pin(const struct bucket *b)
{
    unsigned pinned = 0;

    for (const struct inode_entry *e = b->entries; e; e = e->next)
        pinned += !e->open && kernel_relies_on(e);
    return pinned < BUCKET_ENTRIES / 2;
}

/* Evicts the least recently used entry first. In the older half of the bucket those with pages go last,
 * so that a stat of many files does not make the kernel read all others again. If an entry there has no pages
 * but is pinned, a younger one without pages goes in its place. */
bool bucket_trim(struct bucket *b, unsigned most)
{
    for (;;) {
        struct inode_entry **victim = NULL, **without_pages = NULL;
        bool spares_pages = false;
        unsigned n = 0;
        for (struct inode_entry **at = &b->entries; *at; at = &(*at)->next) {
            if ((*at)->open)
                continue;
            n++;
            spares_pages |= n > BUCKET_ENTRIES / 2 && !(*at)->pages.known;
            if (kernel_relies_on(*at))
                continue;
            victim = at;
            if (!(*at)->pages.known)
                without_pages = at;
        }
        if (n <= most || !victim)
            return n <= most;
        victim = spares_pages && without_pages ? without_pages : victim;
        struct inode_entry *e = *victim;
        *victim = e->next;
        entry_destroy(e);
    }
}

struct inode_entry *entry_get(struct bucket *b, fs_ino ino, bool for_open)
{
    struct inode_entry *e = entry_find(b, ino);

    if (e || (!for_open && !bucket_trim(b, BUCKET_ENTRIES - 1)))
        return e;
    e = g_new0(struct inode_entry, 1);
    e->ino = ino;
    e->next = b->entries;
    b->entries = e;
    return e;
}
