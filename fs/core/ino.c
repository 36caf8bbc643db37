/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Allocates inode numbers, from a range that the mount has to itself, and chooses their shards.
 * A new range comes from shard 0. If the numbers run out while its group is down, creating a file
 * waits, and so does overwriting one, which needs an inode for the old contents.
 */
#include "fs/core/core_impl.h"

#include "cluster/client/locality.h"

/* A shard is preferred for a directory only while it has less than twice its share of this mount's
 * directories, and so many more. So shards stay balanced whatever the shape of the tree. */
#define SHARE_SLACK 32

int volume_take_inos(struct volume *v, unsigned mounts, struct ino_range *inos)
{
    struct txn t CLEANUP(txn_finish) = {0};
    struct bytes key = KEY(key_mounts());
    txn_exists(&t, key);
    txn_get(&t, key);
    txn_add64(&t, key, 0, mounts);
    int rc = volume_run(v, &t);
    if (rc)
        return rc < 0 ? rc : -EIO;
    if (t.reply.n_reads != 1 || t.reply.reads[0].value.n != 8)
        return -EIO;
    uint64_t first = get_le64(t.reply.reads[0].value.p);
    if (first >= INO_MOUNTS - mounts)
        return -ENOSPC;
    ino_range_refill(inos, first, mounts);
    return 0;
}

/* volume.lock is held, here and in the next two. */
static bool is_below_share(const struct volume *v, unsigned shard)
{
    return v->core->shard_dirs[shard] < 2 * v->core->dirs / v->shards + SHARE_SLACK;
}

/* A leader that is not known yet may be local: using its shard is how the client finds out. */
static unsigned prefer_local_leader(const struct volume *v, unsigned shard, unsigned hashed)
{
    if (client_leader_locality(v->client, (uint16_t)shard) != LOCALITY_REMOTE)
        return shard;
    for (unsigned i = 0; i < v->shards; i++) {
        unsigned other = (hashed + i) % v->shards;
        if (is_below_share(v, other) &&
            client_leader_locality(v->client, (uint16_t)other) != LOCALITY_REMOTE)
            return other;
    }
    return shard;
}

static unsigned choose_shard(struct volume *v, fs_ino parent, unsigned wanted)
{
    struct core_state *core = v->core;
    unsigned hashed = schema_dir_shard(ino_mount(core->inos.next), core->inos.next, v->shards);
    if (wanted != BESIDE_PARENT && wanted != ANY_SHARD)
        return wanted == NO_SHARD ? affinity_shard(v, parent, hashed, core->inos.next) : wanted;
    if (wanted == ANY_SHARD && parent != FS_ROOT)
        hashed = affinity_dir_shard(v, parent, hashed, core->inos.next);
    bool beside = wanted == BESIDE_PARENT && is_below_share(v, ino_shard(parent));
    unsigned shard = prefer_local_leader(v, beside ? ino_shard(parent) : hashed, hashed);
    core->shard_dirs[shard]++;
    core->dirs++;
    return shard;
}

void volume_dir_removed(struct volume *v, fs_ino ino)
{
    pthread_mutex_lock(&v->lock);
    if (v->core->shard_dirs[ino_shard(ino)] > 0) {
        v->core->shard_dirs[ino_shard(ino)]--;
        v->core->dirs--;
    }
    pthread_mutex_unlock(&v->lock);
}

/* Replaces the ranges that are used up. One thread at a time, or all but one of the new ranges would be wasted. */
static int refill(struct volume *v)
{
    int rc = session_lock_patiently(&v->core->refill_lock);
    if (rc)
        return rc;
    pthread_mutex_lock(&v->lock);
    struct ino_range inos = v->core->inos;
    pthread_mutex_unlock(&v->lock);
    if (ino_range_is_empty(&inos)) {
        rc = volume_take_inos(v, ino_range_next_size(&inos), &inos);
        pthread_mutex_lock(&v->lock);
        v->core->inos = inos;
        pthread_mutex_unlock(&v->lock);
    }
    if (rc == 0)
        rc = route_refill_inos(v);
    pthread_mutex_unlock(&v->core->refill_lock);
    return rc;
}

/* Allocates an inode number. Returns 0, ROUTE_NO_INOS or a negative error. */
static int next_ino(struct volume *v, fs_ino parent, unsigned shard, fs_ino *ret)
{
    fs_ino ino = 0;
    int rc = route_new_ino(v, parent, shard == ino_shard(parent), &ino);
    if (rc)
        return rc;
    pthread_mutex_lock(&v->lock);
    if (!ino && !ino_range_is_empty(&v->core->inos))
        ino = ino_range_pop(&v->core->inos, choose_shard(v, parent, shard));
    pthread_mutex_unlock(&v->lock);
    if (!ino)
        return ROUTE_NO_INOS;
    *ret = ino;
    return 0;
}

int volume_new_ino(struct volume *v, fs_ino parent, unsigned shard, fs_ino *ret)
{
    int rc;
    while ((rc = next_ino(v, parent, shard, ret)) == ROUTE_NO_INOS && (rc = refill(v)) == 0)
        continue;
    return rc;
}
