/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Keeps what changes together in one group, where a transaction needs no two-phase commit: an inode
 * with its directory, and a file's first stripe with its inode.
 *
 * These are preferences. Any shard and any place is correct, and shards may move apart later. A mount has none for a
 * group to which it has written more than its share, or while a disk is nearly full. Nor has a task's volume, which
 * is too short-lived to know that.
 */
#include "fs/core/core_impl.h"

#include <stdatomic.h>
#include "cluster/base/rng.h"

#define SLACK_BYTES MIB(64) /* a group is preferred while its excess is less */
#define SPACE_MIN   GIB(1)  /* with less left on a disk, that slack would cost much of it */
#define DRAWS_MAX   (8 * GROUPS_MAX)
/* The first blocks of a file go where its inode is, however loaded that group is by then. */
#define UNFILLED_MAX (SLACK_BYTES / FS_INODE_STRIPE)
/* Each node of so small a cluster stores everything anyway. In a larger one, a tree in one group leaves nodes idle. */
#define SMALL_CLUSTER 3
/* A mount that makes more directories without writing a file probably prepares them for other machines. Their load
 * would never count against its share. */
#define EMPTY_DIRS_MAX 8

void affinity_note_write(struct volume *v, unsigned shard, uint64_t bytes)
{
    v->core->groups[client_group(v->client, (uint16_t)shard)].excess += bytes;
    v->core->written_bytes += bytes;
}

void affinity_note_fill(struct volume *v)
{
    v->core->dirs_since_fill = 0;
    unsigned n = v->core->unfilled;
    while (n > 0 && !atomic_compare_exchange_weak(&v->core->unfilled, &n, n - 1))
        ;
}

/* 0 while some shards are not located, or the few known ones would get everything. The client counts those as
 * group 0, which is wrong unless shard 0 is there, too. */
static unsigned count_shards(struct volume *v, unsigned group)
{
    const bool zero_is_unlocated = client_group(v->client, 0) != 0;
    unsigned n = 0;
    for (unsigned shard = 0; shard < v->shards; shard++) {
        const unsigned owner = client_group(v->client, (uint16_t)shard);
        if (owner == 0 && zero_is_unlocated)
            return 0;
        n += owner == group;
    }
    return n;
}

/* Returns the excess of a group of n shards: a leaky bucket that drains by 1.25 times the group's share of the mount's
 * writes. An unused share is not saved up, or a mount that has written much would have no effective limit. */
static uint64_t drain_excess(struct volume *v, struct group_load *g, unsigned n)
{
    uint64_t before = g->drained_at;
    const uint64_t written = v->core->written_bytes;
    if (!atomic_compare_exchange_strong(&g->drained_at, &before, written))
        return g->excess;
    const uint64_t share = (written - before) * n / v->shards;
    uint64_t excess = g->excess, left;
    do
        left = excess - MIN(excess, share + share / 4);
    while (!atomic_compare_exchange_weak(&g->excess, &excess, left));
    return left;
}

static bool prefers_group_of(struct volume *v, unsigned shard)
{
    struct core_state *core = v->core;
    if (core->own_cache || volume_space_left(v) < SPACE_MIN) /* only mounts bring a cache */
        return false;
    const unsigned group = client_group(v->client, (uint16_t)shard), n = count_shards(v, group);
    return n > 0 && drain_excess(v, &core->groups[group], n) < SLACK_BYTES;
}

static bool wants_move(struct volume *v, unsigned home, unsigned hashed)
{
    return !shards_are_together(v, hashed, home) && prefers_group_of(v, home);
}

/* A shard of home's group; `hashed` if none is found. */
static unsigned draw_shard(struct volume *v, unsigned home, unsigned hashed, uint64_t seed)
{
    struct rng rng;
    rng_seed(&rng, seed);
    for (unsigned i = 0; i < DRAWS_MAX; i++) {
        const unsigned shard = (unsigned)rng_below(&rng, v->shards);
        if (shards_are_together(v, shard, home))
            return shard;
    }
    return hashed;
}

unsigned affinity_shard(struct volume *v, fs_ino dir, unsigned hashed, uint64_t seed)
{
    if (v->core->unfilled >= UNFILLED_MAX || !wants_move(v, ino_shard(dir), hashed))
        return hashed;
    v->core->unfilled++;
    return draw_shard(v, ino_shard(dir), hashed, seed);
}

unsigned affinity_dir_shard(struct volume *v, fs_ino dir, unsigned hashed, uint64_t seed)
{
    uint32_t ids[SMALL_CLUSTER + 1];
    if (client_nodes(v->client, ids, ARRAY_LEN(ids)) > SMALL_CLUSTER ||
        v->core->dirs_since_fill++ >= EMPTY_DIRS_MAX || !wants_move(v, ino_shard(dir), hashed))
        return hashed;
    return draw_shard(v, ino_shard(dir), hashed, seed);
}

bool affinity_is_home(struct volume *v, struct content c)
{
    return shards_are_together(v, schema_block_shard(c, BLOCKS_WITH_INODE, v->shards),
                               ino_shard(c.id));
}

/* Places are drawn at random, because two files with the same one have all their stripes in the same shards. */
uint64_t affinity_place(struct volume *v, fs_ino content_id)
{
    struct content c = content_default(content_id);
    if (!prefers_group_of(v, ino_shard(content_id)))
        return 0;
    struct rng rng;
    rng_seed(&rng, content_id);
    for (unsigned i = 0; i < DRAWS_MAX; i++) {
        if (affinity_is_home(v, c))
            return c.place;
        c.place = rng_next(&rng);
    }
    return 0;
}
