/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Finishes the quotas that were set or removed. One mount at a time does that: the one whose session is in
 * key_walker. Every keeper thread sees that key, so after an error or a crash the work is taken up again.
 */
#include "fs/quota/quota_impl.h"

/* All functions here return 0; 1: a compare failed, so begin again; or an errno. */

struct removal {
    struct volume *v;
    uint32_t quota;
    bool is_empty[SHARDS_MAX]; /* false also if the group has not answered */
};

static void add_scan(void *ctx, struct txn *t, unsigned shard)
{
    struct key lo, hi;
    range_usage_of(shard, ((const struct removal *)ctx)->quota, &lo, &hi);
    txn_scan(t, key_view(&lo), key_view(&hi), 1, true);
}

static int note_shard(void *ctx, unsigned shard, const struct kv_result *r)
{
    ((struct removal *)ctx)->is_empty[shard] = r->n_pairs == 0;
    return 0;
}

/* No walk reaches a file that is unlinked and not reclaimed yet. */
static int release_orphan(void *ctx, struct bytes key, struct bytes value UNUSED)
{
    const struct removal *r = ctx;
    struct txn t CLEANUP(txn_finish) = {0};
    struct inode n;
    fs_ino ino;
    if (key_parse_ino(key, 'O', &ino))
        return 0;
    int rc = inode_read(r->v, ino, NULL, &n);
    if (rc || n.quota != r->quota)
        return rc == -ESTALE ? 0 : rc;
    txn_move_quota(&t, &n, 0);
    return volume_run(r->v, &t);
}

/* A row stays while it counts a file whose last links are outside the tree. */
static int delete_if_empty(void *ctx, struct bytes key, struct bytes value UNUSED)
{
    static const uint8_t zeros[USAGE_SIZE];
    const struct removal *r = ctx;
    struct txn t CLEANUP(txn_finish) = {0};
    if (!key_is_usage(key) || usage_quota(key_usage_id(key)) != r->quota)
        return 0;
    txn_bytes_at(&t, key, 0, bytes_of(zeros, sizeof(zeros)));
    txn_delete(&t, key);
    int rc = volume_run(r->v, &t);
    return MIN(rc, 0);
}

static int delete_usage(struct volume *v, uint32_t quota)
{
    struct removal r = {v, quota};
    int rc = each_shard_read(v, &(struct each_shard){add_scan, note_shard, &r});
    for (unsigned shard = 0; shard < v->shards && rc == 0; shard++) {
        struct key lo, hi;
        if (r.is_empty[shard])
            continue;
        range_orphans(shard, &lo, &hi);
        rc = each_row(v, lo, hi, false, release_orphan, &r);
        if (rc == 0)
            rc = volume_sync(v); /* the rows are not ordered against the write-back log */
        range_usage_of(shard, quota, &lo, &hi);
        if (rc == 0)
            rc = each_row(v, lo, hi, false, delete_if_empty, &r);
    }
    return rc;
}

/* After a salvage or rescue a record and its directory may disagree. */
static int reconcile(struct volume *v, const struct quota_record *r)
{
    struct txn t CLEANUP(txn_finish) = {0};
    struct inode dir = {0};
    int rc = inode_read(v, r->dir, NULL, &dir);
    bool is_root = dir.flags & INODE_QUOTA_ROOT;
    if (rc ? rc != -ESTALE : is_root && dir.quota == r->number)
        return rc;
    txn_same_record(&t, r);
    if (S_ISDIR(dir.mode) && !is_root)
        txn_mark_dir(&t, &dir, r->number, INODE_QUOTA_ROOT | INODE_QUOTA_PENDING);
    else
        txn_put_record(&t, &(struct quota_record){r->number, r->dir, .phase = QUOTA_REMOVED});
    rc = volume_run(v, &t);
    return rc < 0 ? rc : 1;
}

static int walk_quota(struct volume *v, uint64_t session, struct quota_record r)
{
    struct txn t CLEANUP(txn_finish) = {0};
    int rc = r.phase == QUOTA_REPAIRING ? reconcile(v, &r) : 0;
    if (rc == 0)
        rc = walk_tree(v, session, r.dir, r.phase == QUOTA_REPAIRING);
    if (rc == 0)
        rc = volume_sync(v); /* the record is not ordered against the write-back log */
    if (rc || r.phase == QUOTA_REMOVED)
        return rc;
    txn_same_record(&t, &r);
    r.phase = QUOTA_READY;
    txn_put_record(&t, &r);
    account_invalidate(v, r.number);
    return volume_run(v, &t);
}

/* After all walks, because a part of its tree may have been left to the walk of another quota. If key_walker no
 * longer has this version, that may be one whose record was not read. */
static int delete_quota(struct volume *v, const struct quota_record *r, uint64_t version)
{
    struct txn t CLEANUP(txn_finish) = {0};
    int rc = delete_usage(v, r->number);
    if (rc)
        return rc;
    txn_version(&t, KEY(key_walker()), version);
    txn_same_record(&t, r);
    txn_delete(&t, KEY(key_quota(r->number)));
    account_invalidate(v, r->number);
    return volume_run(v, &t);
}

/* version: of key_walker, read before the records. */
static int finish_all(struct volume *v, uint64_t session, uint64_t version)
{
    g_autoptr(GArray) records = g_array_new(FALSE, FALSE, sizeof(struct quota_record));
    struct txn t CLEANUP(txn_finish) = {0};
    int rc = quota_records_read(v, records);
    for (guint i = 0; i < records->len && rc == 0; i++)
        if (g_array_index(records, struct quota_record, i).phase != QUOTA_READY)
            rc = walk_quota(v, session, g_array_index(records, struct quota_record, i));
    for (guint i = 0; i < records->len && rc == 0; i++)
        if (g_array_index(records, struct quota_record, i).phase == QUOTA_REMOVED)
            rc = delete_quota(v, &g_array_index(records, struct quota_record, i), version);
    if (rc)
        return rc;
    txn_version(&t, KEY(key_walker()), version);
    txn_delete(&t, KEY(key_walker()));
    return volume_run(v, &t);
}

/* session 0: any mount may take over. */
static int set_owner(struct volume *v, uint64_t version, uint64_t session)
{
    struct txn t CLEANUP(txn_finish) = {0};
    uint8_t value[8];
    put_le64(value, session);
    txn_version(&t, KEY(key_walker()), version);
    txn_renew(&t, KEY(key_walker()), bytes_of(value, sizeof(value)));
    return volume_run(v, &t);
}

/* 0: another mount is at work. */
static int take_over(struct volume *v, uint64_t version, uint64_t owner, uint64_t session)
{
    g_autoptr(GHashTable) live = NULL;
    int rc = owner ? live_sessions(v, &live) : 0;
    if (rc || (live && g_hash_table_contains(live, &owner)))
        return rc;
    rc = set_owner(v, version, session);
    return rc < 0 ? rc : 1;
}

static int run_once(struct volume *v, uint64_t session)
{
    struct txn t CLEANUP(txn_finish) = {0};
    txn_get(&t, KEY(key_walker()));
    int rc = volume_run_reads(v, &t);
    if (rc)
        return rc;
    const struct kv_result *r = &t.reply.reads[0];
    uint64_t owner = r->value.n == 8 ? get_le64(r->value.p) : 0;
    if (r->version == 0)
        return 0;
    if (volume_check_loss(v)) /* this mount can change no inode any more */
        return owner == session ? set_owner(v, r->version, 0) : 0;
    return owner == session ? finish_all(v, session, r->version)
                            : take_over(v, r->version, owner, session);
}

void walker_run(struct volume *v)
{
    volume_thread_background();
    uint64_t session = volume_live_session(v);
    volume_thread_session(session); /* so a walker that has been replaced changes nothing */
    for (unsigned tries = 0; run_once(v, session) > 0 && volume_backoff(tries) == 0; tries++)
        ;
    volume_thread_session(0);
}
