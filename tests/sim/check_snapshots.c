/* SPDX-License-Identifier: Apache-2.0 */
/*
 * What a snapshot must contain: one moment between its request and the answer, for the bank, the lists,
 * the block writers and the mounts. And what the stores must contain at the end.
 */
#include "cluster/kv/meta/snapshot_catalog.h"
#include "cluster/kv/snapshot/marks.h"
#include "tests/sim/mount.h"
#include "tests/sim/snapshots.h"

/* --- images ----------------------------------------------------------------------------------- */

static struct bytes value_of(const struct shard_image *image, struct bytes key)
{
    const struct kv_pair *row = image_find(image, key);
    return row ? row->value : BYTES_NONE;
}

static void check_wide(struct sim *s, const struct sim_snapshot *snapshot)
{
    struct bytes accounts[PLACES], lists[PLACES];
    for (unsigned i = 0; i < PLACES; i++) {
        uint8_t key[3] = {[2] = 'a'};
        put_be16(key, (uint16_t)wide_shard(s, i));
        accounts[i] = value_of(&snapshot->images[i], bytes_of(key, sizeof(key)));
        key[2] = 'l';
        lists[i] = value_of(&snapshot->images[i], bytes_of(key, sizeof(key)));
    }
    bank_seen(s, snapshot->bank, accounts);
    lists_seen(s, snapshot->lists, lists, snapshot->answered_at);
}

/* What an incremental backup relies on: a value that is not newer than an older snapshot's counter is in
 * that snapshot, and nothing has changed while the counter has not. */
static void check_versions(struct sim *s, const struct shard_image *older,
                           const struct shard_image *image)
{
    CHECK(s, older->counter <= image->counter, "a later snapshot has a lower counter");
    CHECK(s, older->counter < image->counter || older->rows->len == image->rows->len,
          "two snapshots have the same counter and different keys");
    for (unsigned i = 0; i < image->rows->len; i++) {
        const struct kv_pair *row = image_row(image, i), *old = image_find(older, row->key);
        CHECK(s, row->version <= image->counter, "a row of a snapshot is newer than its mark");
        CHECK(s,
              row->version > older->counter ||
                  (old && old->version == row->version && bytes_eq(old->value, row->value)),
              "a row has version %" G_GUINT64_FORMAT
              ", but is not in the snapshot at %" G_GUINT64_FORMAT,
              row->version, older->counter);
    }
}

void check_snapshot(struct sim_snapshots *all, const struct sim_snapshot *snapshot)
{
    struct sim *s = all->sim;
    const struct sim_snapshot *older = snapshot;
    trace_line(s, "snapshot %" G_GUINT64_FORMAT " is read", snapshot->number);
    s->counters.user_snapshots_read++;
    if (s->bank)
        check_wide(s, snapshot);
    for (unsigned i = 0; i < BLOCK_WRITERS; i++)
        block_writer_check_snapshot(&all->writers[i], snapshot);
    for (unsigned i = 0; snapshot_at(all, i) != snapshot; i++)
        if (snapshot_at(all, i)->complete)
            older = snapshot_at(all, i);
    for (unsigned i = 0; i < all->n_watched; i++)
        check_versions(s, &older->images[i], &snapshot->images[i]);
}

void check_snapshots_of_mounts(struct sim *s, const struct bytes *final)
{
    struct arena a CLEANUP(arena_finish) = {0};
    struct sim_mounts *mounts = s->mounts;
    for (unsigned i = 0; s->snapshots && i < s->snapshots->all->len; i++) {
        const struct sim_snapshot *snapshot = snapshot_at(s->snapshots, i);
        struct bytes values[MOUNT_INODES] = {{0}};
        if (!snapshot->complete)
            continue;
        for (unsigned inode = 0; inode < mounts->n_inodes; inode++)
            values[inode] = value_of(&snapshot->images[mounts->inodes[inode].shard],
                                     mounts_key(mounts, inode, &a));
        trace_line(s, "snapshot %" G_GUINT64_FORMAT " was taken between %.6f and %.6f",
                   snapshot->number, (double)snapshot->asked_at / 1e9,
                   (double)snapshot->answered_at / 1e9);
        mount_history_check_snapshot(&mounts->history, final, values, snapshot->asked_at,
                                     snapshot->answered_at);
    }
}

/* --- stores ----------------------------------------------------------------------------------- */

static int check_shard_settled(const struct kv *kv, unsigned shard,
                               const struct snapshot_catalog *catalog, struct errmsg *msg)
{
    unsigned n;
    if (!kv || !shard_served(kv_shard(kv, shard)))
        return errmsg_set(msg, -ERR_BUSY, "no leader serves shard %u", shard);
    const struct kv_mark *marks = kv_marks(kv, shard, &n);
    if (n != catalog->n)
        return errmsg_set(msg, -ERR_BUSY, "shard %u has %u marks for %u snapshots", shard, n,
                          catalog->n);
    for (unsigned i = 0; i < n; i++)
        if (marks[i].snapshot != catalog->all[i].number)
            return errmsg_set(msg, -ERR_BUSY, "shard %u has the mark of another snapshot", shard);
    if (kv_sweep_due(kv, shard))
        return errmsg_set(msg, -ERR_BUSY, "shard %u is not swept", shard);
    if (n == 0 && kv_history_bytes(kv, shard) > 0)
        return errmsg_set(msg, -ERR_BUSY, "shard %u has history without a mark", shard);
    return 0;
}

bool check_snapshots_settled(struct sim *s, struct errmsg *ret)
{
    g_autofree struct snapshot_catalog *catalog = g_new0(struct snapshot_catalog, 1);
    const struct kv *first = check_owner_state(s, 0);
    int err = first ? 0 : errmsg_set(ret, -ERR_BUSY, "group 0 has no leader");
    if (first)
        kv_snapshot_catalog(first, catalog);
    for (unsigned shard = 0; err == 0 && shard < s->shards; shard++)
        err = check_shard_settled(check_owner_state(s, check_owner_of(s, shard)), shard, catalog,
                                  ret);
    return err == 0;
}

/* The other replicas are compared with the leader's at every entry. */
void check_snapshots_audit(struct sim *s)
{
    for (unsigned shard = 0; shard < s->shards; shard++) {
        struct errmsg msg = {""};
        int err = kv_audit(check_owner_state(s, check_owner_of(s, shard)), shard, &msg);
        CHECK(s, err == 0, "the audit of shard %u fails: %s: %s", shard, err_text(err), msg.text);
    }
}
