/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Prefetches inodes and directory listings for programs that walk a directory or a tree, such as
 * `ls -l`, find and rm. The kernel asks for one inode or listing at a time; one request here
 * fetches many.
 */
#include "fs/tree/tree_impl.h"

#include "cluster/base/clock.h"

/* A prefetch can time out because one of its rows is locked, or because a shard has moved to
 * another group, which the client learns only from a request for that shard alone. It is refused
 * if it meets another mount's delegation, which it must not recall. Then prefetching pauses. */
#define PREFETCH_MS 1000
#define REST_NS     UINT64_C(10000000000)

#define PREFETCH_DIRS 16

struct tree_state {
    uint64_t no_prefetch_until_ns; /* atomic */
};

struct tree_state *tree_create(void)
{
    return g_new0(struct tree_state, 1);
}

void tree_destroy(struct tree_state *t)
{
    g_free(t);
}

static int run_prefetch(struct volume *v, struct txn *t)
{
    struct patience before = patience_begin(PREFETCH_MS);
    t->speculative = true;
    int rc = volume_run(v, t);
    patience_end(before);
    if (rc)
        __atomic_store_n(&v->tree->no_prefetch_until_ns, clock_boot_ns() + REST_NS,
                         __ATOMIC_RELAXED);
    return rc;
}

static void read_rows(struct volume *v, const fs_ino *inos, size_t n)
{
    struct txn t CLEANUP(txn_finish) = {0};
    struct cache_ask asks[TXN_READS_MAX];
    for (size_t i = 0; i < n; i++) {
        asks[i] = cache_ask_inode(v->cache, inos[i]);
        txn_get(&t, KEY(key_inode(inos[i])));
    }
    t.keep = t.leased = true;
    int rc = run_prefetch(v, &t);
    for (size_t i = 0; rc == 0 && i < MIN(n, t.reply.n_reads); i++) {
        struct inode row;
        const struct kv_result *r = &t.reply.reads[i];
        if (r->version && inode_decode(inos[i], r->value, &row) == 0)
            cache_put_inode(v->cache, asks[i], t.promise, clock_boot_ns(), &row);
    }
}

/* Sets the shards of the inode's group, which one request may read. False: no lease is valid, or
 * prefetching is paused. The client assumes that a shard it has never used is in the first group,
 * until a request for that shard alone corrects it. If shard 0, with the superblock, is elsewhere,
 * the first group has no shards. */
static bool may_prefetch(struct volume *v, fs_ino ino, bool ret_shards[SHARDS_MAX])
{
    uint64_t now_ns = clock_boot_ns();
    unsigned group = client_group(v->client, (uint16_t)ino_shard(ino));
    if (!cache_is_promised(v->cache, now_ns) ||
        now_ns < __atomic_load_n(&v->tree->no_prefetch_until_ns, __ATOMIC_RELAXED) ||
        (group == 0 && client_group(v->client, 0) != 0))
        return false;
    for (unsigned i = 0; i < v->shards; i++)
        ret_shards[i] = client_group(v->client, (uint16_t)i) == group;
    return true;
}

int inode_get_prefetch(struct volume *v, fs_ino dir, uint64_t hash, fs_ino ino, struct inode *ret)
{
    uint64_t now_ns = clock_boot_ns();
    fs_ino inos[TXN_READS_MAX] = {ino}, dirs[PREFETCH_DIRS];
    bool shards[SHARDS_MAX] = {0};
    if (cache_inode(v->cache, now_ns, ino, NULL, ret) == CACHED_VALID)
        return 0;
    if (may_prefetch(v, ino, shards)) {
        size_t n =
            1 + cache_unread(v->cache, now_ns, dir, hash, shards, inos + 1, TXN_READS_MAX - 1);
        size_t more = cache_next_dirs(v->cache, now_ns, dir, true, shards, dirs, PREFETCH_DIRS);
        for (size_t i = 0; i < more && n < TXN_READS_MAX; i++)
            n += cache_unread(v->cache, now_ns, dirs[i], 0, shards, inos + n, TXN_READS_MAX - n);
        if (n > 1)
            read_rows(v, inos, n);
    }
    return inode_get(v, ino, NULL, ret);
}

/* The next directories of at most so many names, as far as is known. */
static size_t next_small(struct volume *v, fs_ino dir, unsigned most, fs_ino ret[PREFETCH_DIRS])
{
    uint64_t now_ns = clock_boot_ns();
    bool shards[SHARDS_MAX] = {0};
    struct inode row;
    size_t n = 0, small = 0;
    if (may_prefetch(v, dir, shards))
        n = cache_next_dirs(v->cache, now_ns, dir, false, shards, ret, PREFETCH_DIRS);
    for (size_t i = 0; i < n; i++)
        if (cache_inode(v->cache, now_ns, ret[i], NULL, &row) != CACHED_NOT && row.entries <= most)
            ret[small++] = ret[i];
    return small;
}

bool list_prefetch(struct volume *v, fs_ino dir, unsigned most)
{
    fs_ino dirs[1 + PREFETCH_DIRS] = {dir};
    struct cache_ask asks[1 + PREFETCH_DIRS];
    size_t n = 1 + next_small(v, dir, most, dirs + 1);
    if (n == 1)
        return false;
    struct txn t CLEANUP(txn_finish) = {0};
    for (size_t i = 0; i < n; i++) {
        struct key lo, hi;
        asks[i] = cache_ask_list(v->cache, dirs[i]);
        range_dentries(dirs[i], 0, &lo, &hi);
        txn_scan(&t, key_view(&lo), key_view(&hi), most + 1, false);
    }
    t.keep = t.leased = true;
    int rc = run_prefetch(v, &t);
    for (size_t i = 0; rc == 0 && i < MIN(n, t.reply.n_reads); i++)
        list_keep(v, dirs[i], asks[i], t.promise, &t.reply.reads[i]);
    return rc == 0;
}
