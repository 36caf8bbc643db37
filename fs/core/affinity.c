/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Keeps what changes together in one group, where a transaction needs no two-phase commit: a file's
 * inode with its directory, and its first stripe with its inode.
 *
 * These are preferences. Any shard and any place is correct, and shards may move apart later. A mount has none for a
 * group to which it has written more than its share, or while a disk is nearly full. Nor has a task's volume, which
 * is too short-lived to know that.
 */
#include "fs/core/core_impl.h"

#include "cluster/base/rng.h"

/* A group is preferred until it has 1.25 times its share of the mount's bytes, and so many more. */
#define SLACK_BYTES MIB(64)
#define SPACE_MIN   GIB(1) /* with less left on a disk, that slack would cost much of it */
#define DRAWS_MAX   (8 * GROUPS_MAX)

void affinity_note_write(struct volume *v, unsigned shard, uint64_t bytes)
{
    v->core->group_bytes[client_group(v->client, (uint16_t)shard)] += bytes;
    v->core->written_bytes += bytes;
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

static bool prefers_group_of(struct volume *v, unsigned shard)
{
    const struct core_state *core = v->core;
    if (core->own_cache || volume_space_left(v) < SPACE_MIN) /* only mounts bring a cache */
        return false;
    const unsigned group = client_group(v->client, (uint16_t)shard), n = count_shards(v, group);
    const uint64_t share = core->written_bytes / v->shards * n;
    return n > 0 && core->group_bytes[group] < share + share / 4 + SLACK_BYTES;
}

unsigned affinity_shard(struct volume *v, fs_ino dir, unsigned hashed, uint64_t seed)
{
    const unsigned home = ino_shard(dir);
    if (shards_are_together(v, hashed, home) || !prefers_group_of(v, home))
        return hashed;
    struct rng rng;
    rng_seed(&rng, seed);
    for (unsigned i = 0; i < DRAWS_MAX; i++) {
        const unsigned shard = (unsigned)rng_below(&rng, v->shards);
        if (shards_are_together(v, shard, home))
            return shard;
    }
    return hashed;
}

static bool begins_at_home(struct volume *v, struct content c)
{
    return shards_are_together(v, schema_block_shard(c, BLOCKS_WITH_INODE, v->shards),
                               ino_shard(c.id));
}

/* Places are drawn at random, because two files with the same one have all their stripes in the same shards. */
uint64_t affinity_place(struct volume *v, fs_ino content_id)
{
    struct content c = content_default(content_id);
    if (client_level(v->client) < LEVEL_6 || begins_at_home(v, c) ||
        !prefers_group_of(v, ino_shard(content_id)))
        return 0;
    struct rng rng;
    rng_seed(&rng, content_id);
    for (unsigned i = 0; i < DRAWS_MAX; i++) {
        c.place = rng_next(&rng);
        if (begins_at_home(v, c))
            return c.place;
    }
    return 0;
}
