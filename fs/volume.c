/* SPDX-License-Identifier: Apache-2.0 */
/* A volume's life: made when the store is empty, opened, and closed. */
#include "fs/volume.h"

#include <sys/random.h>
#include <unistd.h>
#include "cluster/base/clock.h"
#include "cluster/base/proto/restoring.h"
#include "fs/lock/lock.h"
#include "fs/orphan/orphan.h"
#include "fs/prefetch/prefetch.h"
#include "fs/quota/quota.h"
#include "fs/restored.h"
#include "fs/session_recovery.h"
#include "fs/snapshot_pool.h"
#include "fs/saved/saved.h"

#define PROBE_MS 10000

static int make_volume(struct volume *v, const struct volume_caller *founder, struct errmsg *msg)
{
    struct superblock s = {
        .format = FS_FORMAT, .shards = (uint16_t)v->shards, .created_ns = clock_wall_ns()};
    if (getrandom(&s.name_key, sizeof(s.name_key), 0) != sizeof(s.name_key))
        return errmsg_set(msg, -EIO, "getrandom gave no key for the new volume");
    uint8_t super[SUPERBLOCK_SIZE], root[INODE_SIZE], one[8], zero[8] = {0};
    superblock_encode(&s, super);
    put_le64(one, 1);
    struct inode n = {.ino = FS_ROOT,
                      .mode = S_IFDIR | 0755,
                      .uid = founder ? founder->uid : geteuid(),
                      .gid = founder ? founder->gid : getegid(),
                      .nlink = 2,
                      .parent = FS_ROOT};
    inode_encode(&n, root);
    struct txn t CLEANUP(txn_finish) = {0};
    struct bytes key = KEY(key_inode(FS_ROOT));
    txn_absent(&t, KEY(key_super()));
    txn_absent(&t, restoring_key());
    txn_put(&t, KEY(key_super()), bytes_of(super, sizeof(super)));
    txn_put(&t, KEY(key_mounts()), bytes_of(one, 8));
    txn_put(&t, KEY(key_renames()), bytes_of(zero, 8));
    txn_put(&t, key, bytes_of(root, sizeof(root)));
    txn_time64(&t, key, INODE_ATIME);
    txn_touch(&t, key);
    txn_time64(&t, key, INODE_BTIME);
    int rc = volume_run(v, &t);
    return rc < 0 ? errmsg_set(msg, rc, "make the volume: %s", g_strerror(-rc)) : 0;
}

/* -ENOENT: the store has none yet. */
static int read_superblock(struct volume *v, struct errmsg *msg)
{
    struct txn t CLEANUP(txn_finish) = {0};
    txn_get(&t, KEY(key_super()));
    int rc = volume_run(v, &t);
    if (rc)
        return errmsg_set(msg, rc < 0 ? rc : -EIO, "read the superblock: %s", g_strerror(-rc));
    if (t.reply.n_reads != 1)
        return errmsg_set(msg, -EIO, "read the superblock: malformed reply");
    if (t.reply.reads[0].version == 0)
        return -ENOENT;
    struct superblock s;
    rc = superblock_decode(t.reply.reads[0].value, &s, msg);
    if (rc)
        return -err_errno(rc);
    if (v->shards && s.shards != v->shards)
        return errmsg_set(msg, -EIO, "the volume was made for %u shards, the cluster has %u",
                          s.shards, v->shards);
    v->shards = s.shards;
    v->name_key = s.name_key;
    return 0;
}

static int start_threads(struct volume *v)
{
    pthread_mutex_lock(&v->lock);
    int rc = flusher_start(v);
    pthread_mutex_unlock(&v->lock);
    if (rc || v->read_only) /* the others deal with other mounts */
        return rc;
    rc = reclaim_start(v);
    if (rc == 0)
        rc = delegations_start(v);
    return rc ? rc : session_recovery_start(v->recovery);
}

/* -ENOENT: there is none, and none is to be made. Whether it is being restored is asked last: then what
 * was read before is whole. */
static int find_volume(struct volume *v, const struct volume_options *o, struct errmsg *msg)
{
    int rc = read_superblock(v, msg);
    if (rc == -ENOENT && v->shards == 0)
        return errmsg_set(msg, -EIO, "the cluster does not say how many shards it has");
    if (rc == -ENOENT && !o->existing && !v->read_only) {
        rc = make_volume(v, o->founder, msg);
        if (rc == 0)
            rc = read_superblock(v, msg);
    }
    int restored = rc == 0 || rc == -ENOENT ? restored_settle(v, msg) : 0;
    if (restored == -EROFS) /* locks of the old cluster are left, which do not matter here */
        restored = 0;
    if (restored == 0 && rc == -ENOENT && v->read_only)
        (void)errmsg_set(msg, rc, "it has no files yet: mount it with write access first");
    return restored ? restored : rc;
}

static int start(struct volume *v, const struct volume_options *o, struct errmsg *msg)
{
    int rc = 0;
    v->shards = client_shards(v->client);
    if (v->shards == 0) {
        rc = client_probe(v->client, PROBE_MS, msg);
        if (rc)
            return -err_errno(rc);
        v->shards = client_shards(v->client);
    }
    rc = find_volume(v, o, msg);
    if (rc == 0 && !v->read_only)
        rc = quota_recount(v, msg);
    if (rc == 0 && !v->read_only)
        rc = core_join(v, o, msg);
    if (rc)
        return rc;
    /* Before the keeper starts, which would report open orphans as unused. */
    if (v->saved) {
        data_restore(v);
        orphan_restore(v);
        lockers_restore(v);
        core_restore(v);
    }
    rc = start_threads(v);
    if (rc)
        saved_abandon(v->saved);
    return rc ? errmsg_set(msg, rc, "start threads: %s", g_strerror(-rc)) : 0;
}

static void stop_threads(struct volume *v)
{
    pthread_mutex_lock(&v->lock);
    v->stopping = true;
    pthread_mutex_unlock(&v->lock);
    reclaim_stop(v);
    volume_space_stop(v);
    quota_stop(v);
    flushers_stop(v);
    append_order_stop(v);
    session_recovery_stop(v->recovery);
    waiting_stop(v->waiting);
    delegations_stop(v);
    core_drain(v);
}

void volume_free(struct volume *v)
{
    if (!v->snapshot)
        snapshot_pool_destroy(v->snapshots);
    change_unsubscribe(v->changes, vnodes_on_change, v);
    append_order_finish(v);
    data_close_inherited(v);
    session_recovery_destroy(v->recovery);
    prefetcher_destroy(v->prefetcher);
    waiting_destroy(v->waiting);
    orphan_destroy(v->orphan);
    data_destroy(v->data);
    quota_destroy(v->quota);
    core_destroy(v);
}

struct volume *volume_new(const struct volume_options *o)
{
    struct volume *v = core_create(o, session_recovery_begin);
    v->recovery = session_recovery_create(v, v->recovers);
    v->data = data_create(o);
    append_order_init(v);
    v->quota = quota_create();
    v->orphan = orphan_create();
    v->waiting = waiting_create();
    v->prefetcher = prefetcher_create(o->cache != NULL);
    change_subscribe(v->changes, CHANGE_INODE | CHANGE_COMMITTED | CHANGE_LOST, vnodes_on_change, v);
    return v;
}

int volume_open(const struct volume_options *o, struct volume **ret, struct errmsg *msg)
{
    struct volume *v = volume_new(o);
    v->snapshots = snapshot_pool_create(v);
    int rc = start(v, o, msg);
    if (rc) {
        stop_threads(v);
        volume_free(v);
        return rc;
    }
    *ret = v;
    return 0;
}

void volume_close(struct volume *v)
{
    if (!v)
        return;
    stop_threads(v);
    if (!v->read_only)
        (void)!member_leave(v); /* or others find out when the session ends */
    volume_free(v);
}
