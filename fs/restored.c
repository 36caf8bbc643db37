/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Cleans a volume that was restored from a backup. It still has rows that belonged to the old
 * cluster's sessions: locks, mount registrations, and reclaim questions and answers. Session
 * numbers start over, so an old lock could appear to belong to a live mount. The first mount
 * deletes these rows. Concurrent mounts do the same, and none serves before that is done. Unlinked
 * files stay, because each new mount scans for them (orphan/reclaim.c).
 */
#include "fs/restored.h"

#include "cluster/base/proto/restoring.h"
#include "fs/core/core.h"

/* A key prefix: shard, tag, and in shard 0 perhaps a letter. */
struct prefix {
    uint8_t n, p[4];
};

/* 1: another mount has finished the cleanup. */
static int remove_old(struct volume *v, const struct prefix *rows)
{
    struct prefix behind = *rows;
    behind.p[behind.n - 1]++;
    struct bytes from = bytes_of(rows->p, rows->n), to = bytes_of(behind.p, behind.n);
    for (;;) {
        struct txn look CLEANUP(txn_finish) = {0}, t CLEANUP(txn_finish) = {0};
        txn_scan(&look, from, to, 1, true);
        int rc = volume_run_reads(v, &look);
        if (rc)
            return rc;
        if (look.reply.reads[0].n_pairs == 0)
            return 0;
        txn_exists(&t, restoring_key());
        txn_delete_range(&t, from, to, SCAN_ENTRIES_MAX);
        rc = volume_run(v, &t);
        if (rc)
            return rc;
    }
}

static int remove_all_old(struct volume *v)
{
    static const struct prefix mounts[] = {
        {4, {0, 0, 'V', 'w'}}, {4, {0, 0, 'V', 'q'}}, {4, {0, 0, 'V', 'a'}}};
    int rc = 0;
    for (unsigned i = 0; i < ARRAY_LEN(mounts) && rc == 0; i++)
        rc = remove_old(v, &mounts[i]);
    for (unsigned shard = 0; shard < v->shards && rc == 0; shard++) {
        struct prefix locks = {3, {0, 0, 'L'}};
        put_be16(locks.p, (uint16_t)shard);
        rc = remove_old(v, &locks);
    }
    if (rc)
        return rc;
    struct txn t CLEANUP(txn_finish) = {0};
    txn_exists(&t, restoring_key());
    txn_delete(&t, restoring_key());
    return volume_run(v, &t);
}

int restored_settle(struct volume *v, struct errmsg *msg)
{
    struct txn t CLEANUP(txn_finish) = {0};
    txn_get(&t, restoring_key());
    int rc = volume_run_reads(v, &t);
    if (rc)
        return errmsg_set(msg, rc, "check for a restore in progress: %s", g_strerror(-rc));
    switch (restoring_state(t.reply.reads[0].value)) {
    case RESTORING_NOT:
        return 0;
    case RESTORING:
        return errmsg_set(msg, -EBUSY,
                          "it is being restored from a backup: mount it after raftfsctl restore "
                          "has finished");
    case RESTORED:
        break;
    }
    rc = remove_all_old(v);
    return rc < 0 ? errmsg_set(msg, rc, "remove the old cluster's locks and mounts: %s",
                               g_strerror(-rc))
                  : 0;
}
