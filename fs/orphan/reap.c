/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Deletes unused inodes with their blocks, extended attributes and locks. Inodes that this mount
 * has unlinked are usually cached: one transaction compares and deletes many of them. All others
 * are read first.
 */
#include "cluster/base/search.h"
#include "fs/orphan/reclaim.h"

#include "cluster/base/clock.h"
#include "cluster/base/level.h"

/* Inodes per transaction: each takes three compares, or three reads. */
#define REAP_MAX (TXN_READS_MAX / 3)
static_assert(TXN_COMPARES_MAX >= TXN_READS_MAX, "a transaction takes as many compares");
#define REAP_MS 1000
/* The most shards that one transaction may write. */
#define SHARDS_WRITTEN 16

static void forget_orphan(struct keeper *k, fs_ino ino)
{
    pthread_mutex_lock(&k->v->lock);
    if (g_hash_table_remove(k->v->orphans.inos, &ino))
        k->seen--;
    pthread_mutex_unlock(&k->v->lock);
    marks_remove(volume_marks(k->v), ino);
}

/* n NULL: the inode is gone, and its number may be another inode's content id by now. */
static void add_removal(struct txn *t, fs_ino ino, const struct inode *n)
{
    txn_delete(t, KEY(key_inode(ino)));
    txn_delete(t, KEY(key_orphan(ino)));
    txn_delete(t, KEY(key_lock(ino)));
    if (n)
        txn_count_inode(t, n, -1);
    for (uint32_t b = 0; n && b < BLOCKS_WITH_INODE; b++)
        txn_delete(t, KEY(key_block(ino_shard(ino), inode_content_id(n), b)));
}

/* Deletes the blocks outside the inode's shard. They go first, because only the inode leads to
 * them. */
static int delete_far_blocks(struct keeper *k, const struct inode *n)
{
    struct volume *v = k->v;
    GArray *ranges =
        data_ranges(v, inode_content(n), BLOCKS_WITH_INODE, (n->hi + FS_BLOCK - 1) / FS_BLOCK);
    int rc = 0;
    for (unsigned i = 0; i < ranges->len && rc == 0; i++) {
        const struct block_range *r = &g_array_index(ranges, struct block_range, i);
        struct key lo, hi;
        range_blocks(r->shard, inode_content_id(n), r->from, r->to, &lo, &hi);
        struct txn t CLEANUP(txn_finish) = {0};
        txn_scan(&t, key_view(&lo), key_view(&hi), 1, true);
        rc = keeper_read(k, r->shard, &t);
        if (rc == 0 && t.reply.n_reads == 1 && t.reply.reads[0].n_pairs > 0)
            rc = delete_range(v, key_view(&lo), key_view(&hi), NULL);
        keeper_answer(k);
    }
    g_array_free(ranges, TRUE);
    return rc;
}

/* Deletes what the inode's own transaction does not. That runs last, so that after an interruption
 * the orphan mark leads to what is left. n NULL: the inode is gone already, as a directory's is. */
static int delete_rest(struct keeper *k, fs_ino ino, const struct inode *n, bool attributed,
                       bool has_wake_keys)
{
    struct key lo, hi;
    int rc = n ? delete_far_blocks(k, n) : 0;
    range_xattrs(ino, &lo, &hi);
    if (rc == 0 && attributed)
        rc = delete_range(k->v, key_view(&lo), key_view(&hi), NULL);
    range_wakes(ino, &lo, &hi);
    if (rc == 0 && has_wake_keys) /* of a mount that died while it waited for a lock */
        rc = delete_range(k->v, key_view(&lo), key_view(&hi), NULL);
    return rc;
}

/* Three reads for each inode. */
static int look_at(struct keeper *k, const fs_ino *inos, unsigned n, struct txn *t)
{
    struct key lo, hi;
    txn_reset(t);
    for (unsigned i = 0; i < n; i++) {
        txn_get_part(t, KEY(key_inode(inos[i])), 0, INODE_SIZE);
        range_xattrs(inos[i], &lo, &hi);
        txn_scan(t, key_view(&lo), key_view(&hi), 1, true);
        range_wakes(inos[i], &lo, &hi);
        txn_scan(t, key_view(&lo), key_view(&hi), 1, true);
    }
    const int rc = keeper_read(k, ino_shard(*inos), t);
    return rc < 0 ? rc : rc == 0 && t->reply.n_reads == 3 * n ? 0 : -EIO;
}

/* Flags the files whose blocks will go before their inodes (inode_confirm_hole), and renews `look`. */
static int flag_large_files(struct keeper *k, const fs_ino *inos, unsigned n, struct txn *look)
{
    struct txn t CLEANUP(txn_finish) = {0};
    for (unsigned i = 0; i < n; i++) {
        const struct bytes row = look->reply.reads[3 * i].value;
        struct inode inode;
        if (inode_decode(inos[i], row, &inode) || inode.nlink > 0 || inode.hi <= FS_INODE_STRIPE ||
            (inode.flags & INODE_RECLAIMING))
            continue;
        inode.flags |= INODE_RECLAIMING;
        txn_bytes_at(&t, KEY(key_inode(inos[i])), 0, row);
        txn_set_flags(&t, &inode);
        txn_delete(&t, KEY(key_lock(inos[i]))); /* a full disk takes what deletes something */
    }
    if (t.m.n_writes == 0)
        return 0;
    const int rc = volume_run(k->v, &t);
    keeper_answer(k);
    return rc == 0 ? look_at(k, inos, n, look) : rc < 0 ? rc : -EIO;
}

/* Deletes inodes of one shard that no mount uses. */
static int reap_unknown(struct keeper *k, const fs_ino *inos, unsigned n)
{
    bool later[REAP_MAX] = {0};
    struct txn look CLEANUP(txn_finish) = {0}, t CLEANUP(txn_finish) = {0};
    int rc = look_at(k, inos, n, &look);
    if (rc == 0 && client_level(k->v->client) >= LEVEL_11)
        rc = flag_large_files(k, inos, n, &look);
    if (rc)
        return rc;
    for (unsigned i = 0; i < n; i++) {
        struct inode inode;
        const struct kv_result *r = &look.reply.reads[3 * i];
        rc = r->version ? inode_decode(inos[i], r->value, &inode) : 0;
        if (rc)
            return rc;
        if (r->version && inode.nlink > 0)
            continue;
        const struct inode *there = r->version ? &inode : NULL;
        later[i] = delete_rest(k, inos[i], there, r[1].n_pairs > 0, r[2].n_pairs > 0) != 0;
        if (!later[i] && there && there->quota) /* another mount may take it off the quota, too */
            txn_bytes_at(&t, KEY(key_inode(inos[i])), 0, r->value);
        if (!later[i])
            add_removal(&t, inos[i], there);
    }
    if (t.m.n_writes)
        rc = volume_run(k->v, &t);
    volume_freed(k->v);
    for (unsigned i = 0; i < n && rc == 0; i++)
        if (!later[i])
            forget_orphan(k, inos[i]);
    return rc > 0 ? -EIO : rc;
}

/* --- cached inodes ---------------------------------------------------------------------------- */

static unsigned group_of(const struct keeper *k, fs_ino ino)
{
    return client_group(k->v->client, (uint16_t)ino_shard(ino));
}

/* Appends the deletion, provided that the inode is unchanged and has no extended attributes or wake
 * keys. False: it is not cached, or too large. */
static bool add_known(struct volume *v, struct txn *t, fs_ino ino)
{
    struct inode n;
    struct key lo, hi;
    if (cache_inode(v->cache, clock_boot_ns(), ino, NULL, &n) == CACHED_NOT || n.nlink > 0 ||
        n.hi > FS_INODE_STRIPE)
        return false;
    uint8_t *row = arena_alloc(&t->arena, INODE_SIZE);
    inode_encode(&n, row);
    txn_bytes_at(t, KEY(key_inode(ino)), 0, bytes_of(row, INODE_SIZE));
    range_xattrs(ino, &lo, &hi);
    txn_empty_range(t, key_view(&lo), key_view(&hi));
    range_wakes(ino, &lo, &hi);
    txn_empty_range(t, key_view(&lo), key_view(&hi));
    add_removal(t, ino, &n);
    return true;
}

/* Probes the group once in each round, before a write that could block. */
static bool group_answers(struct keeper *k, fs_ino ino)
{
    unsigned group = group_of(k, ino);
    struct txn t CLEANUP(txn_finish) = {0};
    if (group_set_has(&k->heard, group))
        return true;
    txn_get_part(&t, KEY(key_orphan(ino)), 0, 1);
    if (keeper_read(k, ino_shard(ino), &t))
        return false;
    group_set_add(&k->heard, group);
    return true;
}

/* Deletes cached inodes of one group. False: they must be read first. */
static bool reap_known(struct keeper *k, const fs_ino *inos, unsigned n)
{
    struct txn t CLEANUP(txn_finish) = {0};
    for (unsigned i = 0; i < n; i++)
        if (!add_known(k->v, &t, inos[i]))
            return false;
    if (!group_answers(k, *inos))
        return false;
    unsigned before = volume_thread_patience(REAP_MS); /* a shard may have moved to another group */
    int rc = volume_run(k->v, &t);
    (void)volume_thread_patience(before);
    volume_freed(k->v);
    for (unsigned i = 0; i < n && rc == 0; i++)
        forget_orphan(k, inos[i]);
    return rc == 0;
}

/* --- all -------------------------------------------------------------------------------------- */

static int by_group(const void *a, const void *b, void *k)
{
    unsigned x = group_of(k, *(const fs_ino *)a), y = group_of(k, *(const fs_ino *)b);
    return x != y ? (x > y) - (x < y) : compare_u64(a, b);
}

/* How many of the next inodes are in one group and in at most `shards` shards. */
static unsigned next_run(const struct keeper *k, const GArray *inos, unsigned from, unsigned shards)
{
    const fs_ino *first = &g_array_index(inos, fs_ino, from);
    unsigned n = 1;
    for (; from + n < inos->len && n < REAP_MAX; n++) {
        shards -= ino_shard(first[n]) != ino_shard(first[n - 1]);
        if (shards == 0 || group_of(k, first[n]) != group_of(k, *first))
            break;
    }
    return n;
}

void reap(struct keeper *k)
{
    GArray *inos = k->asked, *unknown = g_array_new(FALSE, FALSE, sizeof(fs_ino));
    /* An unlink that was read from the write-back log is lost with the session. */
    volume_thread_session(volume_session(k->v));
    foreign_drop_changed(k);
    g_array_sort_with_data(inos, by_group, k);
    for (unsigned i = 0, n; i < inos->len; i += n) {
        const fs_ino *first = &g_array_index(inos, fs_ino, i);
        n = next_run(k, inos, i, SHARDS_WRITTEN);
        if (!reap_known(k, first, n))
            g_array_append_vals(unknown, first, n);
        keeper_answer(k);
    }
    g_array_sort(unknown, compare_u64);
    for (unsigned i = 0, n; i < unknown->len; i += n) {
        n = next_run(k, unknown, i, 1);
        (void)!reap_unknown(k, &g_array_index(unknown, fs_ino, i), n);
        keeper_answer(k);
    }
    volume_thread_session(0);
    g_array_free(unknown, TRUE);
}
