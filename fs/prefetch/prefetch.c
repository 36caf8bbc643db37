/* SPDX-License-Identifier: Apache-2.0 */
/* Records what operations use, keeps the credit of each kind, and runs a round at a miss. */
#include "fs/prefetch/prefetch_impl.h"

#include "cluster/base/clock.h"

#define CREDIT_MAX        (2 * ROUND_ITEMS)
#define MISS_CREDIT       1
#define SMALL_MISS_CREDIT 16 /* for inodes and extended attributes */
#define HIT_CREDIT        3
#define FIRST_LISTINGS    16                  /* in the first round of a new volume */
#define WALK_LISTINGS     32                  /* in a round that hits on inodes have paid for */
#define CHANGING_NS       UINT64_C(500000000) /* less than a lease */

struct prefetcher *prefetcher_create(bool for_mount)
{
    struct prefetcher *p = g_new0(struct prefetcher, 1);
    for (unsigned kind = 0; kind < ITEM_KINDS; kind++)
        p->enabled[kind] = for_mount;
    pthread_mutex_init(&p->lock, NULL);
    use_history_init(&p->history);
    p->credit[ITEM_LISTING] = 2 * FIRST_LISTINGS;
    p->credit[ITEM_INODE] = 2 * TXN_READS_MAX - SMALL_MISS_CREDIT; /* one full request */
    return p;
}

/* A task gets no contents, because the files beside its input are read on other nodes. */
void prefetcher_serve_snapshot(struct prefetcher *p, const struct prefetcher *live)
{
    memcpy(p->enabled, live->enabled, sizeof(p->enabled));
    p->enabled[ITEM_LISTING] = p->enabled[ITEM_INODE] = true;
}

void prefetcher_destroy(struct prefetcher *p)
{
    use_history_finish(&p->history);
    pthread_mutex_destroy(&p->lock);
    g_free(p);
}

size_t prefetcher_bytes(struct prefetcher *p)
{
    pthread_mutex_lock(&p->lock);
    const size_t bytes = use_history_bytes(&p->history);
    pthread_mutex_unlock(&p->lock);
    return bytes;
}

void prefetcher_clear(struct prefetcher *p)
{
    pthread_mutex_lock(&p->lock);
    use_history_finish(&p->history);
    use_history_init(&p->history);
    pthread_mutex_unlock(&p->lock);
}

/* An item that an operation is about to read. */
struct use {
    enum item_kind kind;
    fs_ino ino;
    fs_ino dir; /* with hash, the name by which it was found just now; or 0 */
    uint64_t hash;
    bool lists;     /* the operation is a readdir */
    bool satisfied; /* the cache has the part of the item that the operation needs */
};

static void earn(struct prefetcher *p, enum item_kind kind, unsigned credit)
{
    p->credit[kind] = MIN(p->credit[kind] + credit, CREDIT_MAX);
}

/* A round finds only the inodes that cached listings name, so those must not fall behind. */
static void earn_for_hit(struct prefetcher *p, enum item_kind kind)
{
    earn(p, kind, HIT_CREDIT);
    if (kind == ITEM_INODE && p->credit[ITEM_LISTING] < 2 * WALK_LISTINGS)
        earn(p, ITEM_LISTING, 1);
}

static void record_name(struct use_history *history, struct inode_history *h, const struct use *use)
{
    if (h->dir != use->dir) {
        struct inode_history *dir = use_history_get(history, use->dir);
        dir->is_walked |= dir->has_lookup;
        dir->has_lookup = true;
    }
    h->dir = use->dir;
    h->hash = use->hash;
}

static void record_use(struct use_history *history, struct inode_history *h, const struct use *use)
{
    h->is_walked |= use->lists;
    h->items[use->kind].tries = 0;
    h->items[use->kind].used = ++history->clock;
    if (h->dir)
        use_history_get(history, h->dir)->items[use->kind].entered = history->clock;
}

/* Records the miss of an inode. One that is missed again so soon is being changed by other mounts, which is no sign of
 * a walk. A round would not cache it, and would take promises on its neighbours that those mounts must recall. */
static bool keeps_changing(struct inode_history *h, uint64_t now_ns)
{
    const bool again = now_ns < h->missed_ns + CHANGING_NS;
    h->missed_ns = now_ns;
    return again;
}

static void announce(struct volume *v, struct use use)
{
    struct prefetcher *p = v->prefetcher;
    if (!p->enabled[use.kind] || (v->read_only && !v->snapshot))
        return;
    struct fetch_round r CLEANUP(fetch_round_finish) = {
        .v = v, .kind = use.kind, .now_ns = clock_boot_ns()};
    struct item item = {.ino = use.ino};
    const bool missed = !use.satisfied && item_ops[use.kind].prepare(v, r.now_ns, &item);

    pthread_mutex_lock(&p->lock);
    use_history_trim(&p->history);
    struct inode_history *h = use_history_get(&p->history, use.ino);
    if (use.dir)
        record_name(&p->history, h, &use);
    if (missed)
        earn(p, use.kind,
             use.kind == ITEM_INODE || use.kind == ITEM_XATTRS ? SMALL_MISS_CREDIT : MISS_CREDIT);
    else if (h->items[use.kind].tries)
        earn_for_hit(p, use.kind);
    const bool changes = missed && use.kind == ITEM_INODE && keeps_changing(h, r.now_ns);
    const bool planned = missed && !changes && fetch_round_plan(&r, &item);
    record_use(&p->history, h, &use);
    pthread_mutex_unlock(&p->lock);
    if (!planned)
        return;

    fetch_round_run(&r);
    pthread_mutex_lock(&p->lock);
    fetch_round_end(&r);
    pthread_mutex_unlock(&p->lock);
}

void prefetch_for_readdir(struct volume *v, fs_ino dir)
{
    const bool begun = cache_list_end(v->cache, clock_boot_ns(), dir) != 0;
    announce(v, (struct use){.kind = ITEM_LISTING, .ino = dir, .lists = true, .satisfied = begun});
}

void prefetch_for_name(struct volume *v, fs_ino dir, uint64_t hash, const char *name)
{
    struct cache_name entry = {.hash = hash, .name = name};
    const bool valid = cache_peek_name(v->cache, clock_boot_ns(), dir, &entry) == CACHED_VALID;
    announce(v, (struct use){.kind = ITEM_LISTING, .ino = dir, .satisfied = valid});
}

void prefetch_for_inode(struct volume *v, fs_ino dir, uint64_t hash, fs_ino ino)
{
    announce(v, (struct use){.kind = ITEM_INODE, .ino = ino, .dir = dir, .hash = hash});
}

void prefetch_for_contents(struct volume *v, fs_ino ino)
{
    announce(v, (struct use){.kind = ITEM_CONTENTS, .ino = ino});
}

void prefetch_for_xattrs(struct volume *v, fs_ino ino)
{
    announce(v, (struct use){.kind = ITEM_XATTRS, .ino = ino});
}
