/* SPDX-License-Identifier: Apache-2.0 */
/* quota_t.h - short words for quotas, and the audit of their usage. */
#pragma once

#include <inttypes.h>
#include "fs/quota/quota_impl.h"
#include "tests/unit/fs/writeback/writeback_t.h"

#define BYTES      "raftfs.quota.bytes"
#define FILES      "raftfs.quota.files"
#define USER_BYTES "raftfs.quota.user-bytes"
#define USER_FILES "raftfs.quota.user-files"

static inline int set_limit(struct volume *v, fs_ino dir, const char *name, const char *value)
{
    return volume_setxattr(v, dir, name, value, strlen(value), 0, &root);
}

static inline fs_ino limited_dir(struct volume *v, fs_ino parent, const char *name,
                                 const char *limit, const char *value)
{
    fs_ino dir = make_dir(v, parent, name);
    T_OK(set_limit(v, dir, limit, value));
    return dir;
}

static inline struct inode row_of(struct volume *v, fs_ino ino)
{
    struct inode n;
    T_OK(inode_read(v, ino, NULL, &n));
    return n;
}

static inline struct quota_usage used_by(struct volume *v, fs_ino dir)
{
    struct quota_record r;
    struct quota_usage used;
    T_OK(account_read(v, row_of(v, dir).quota, &r, &used));
    return used;
}

static inline bool has_key(struct volume *v, struct key key)
{
    struct txn t CLEANUP(txn_finish) = {0};
    txn_get(&t, key_view(&key));
    T_OK(volume_run(v, &t));
    return t.reply.reads[0].version != 0;
}

static inline void let_walk(struct volume *v, bool on)
{
    pthread_mutex_lock(&v->quota->lock);
    v->quota->walks = on;
    pthread_mutex_unlock(&v->quota->lock);
}

static inline void await_walks(struct volume *v)
{
    let_walk(v, true);
    T_EVENTUALLY((quota_wake_walker(v), !has_key(v, key_walker())));
}

static inline void count_row(GHashTable *sums, usage_id id, struct quota_usage u, uint64_t sign)
{
    struct quota_usage *sum = g_hash_table_lookup(sums, &id);
    if (!sum)
        g_hash_table_insert(sums, g_memdup2(&id, sizeof(id)), sum = g_new0(struct quota_usage, 1));
    sum->bytes += sign * u.bytes;
    sum->files += sign * u.files;
}

/* What the attributes of n take, if they are counted. */
static inline uint64_t xattr_bytes_of(const struct kv_result *xattrs, const struct inode *n)
{
    const struct key capability = key_xattr(n->ino, FS_CAPABILITY);
    uint64_t bytes = 0;
    for (uint32_t i = 0; i < xattrs->n_pairs && n->xattrs; i++) {
        const struct bytes key = xattrs->pairs[i].key;
        if (get_be64(key.p + 3) == n->ino && !bytes_eq(key, key_view(&capability)))
            bytes += key.n - KEY_XATTR_NAME + xattrs->pairs[i].value.n;
    }
    return n->nlink ? bytes : inode_xattr_bytes(n); /* reclaim deletes them before the inode */
}

/* One request reads all, so this holds at any moment. */
static inline void audit_shard(struct client *c, unsigned shard)
{
    g_autoptr(GHashTable) sums = g_hash_table_new_full(g_int64_hash, g_int64_equal, g_free, g_free);
    struct txn t CLEANUP(txn_finish) = {0};
    struct key lo, hi;
    range_inodes(shard, &lo, &hi);
    txn_scan(&t, key_view(&lo), key_view(&hi), 0, false);
    range_usage(shard, &lo, &hi);
    txn_scan(&t, key_view(&lo), key_view(&hi), 0, false);
    lo.p[2] = 'X';
    hi.p[2] = 'X' + 1;
    txn_scan(&t, bytes_of(lo.p, 3), bytes_of(hi.p, 3), 0, false);
    T_OK(txn_run(c, &t, 0, NULL));
    const struct kv_result *xattrs = &t.reply.reads[2];
    const struct kv_result *inodes = &t.reply.reads[0], *rows = &t.reply.reads[1];
    assert_false(inodes->more || rows->more || xattrs->more);
    for (uint32_t i = 0; i < inodes->n_pairs; i++) {
        struct inode n;
        T_OK(inode_decode(get_be64(inodes->pairs[i].key.p + 3), inodes->pairs[i].value, &n));
        uint64_t bytes = S_ISREG(n.mode) ? (n.size + 4095) / 4096 * 4096 : 0;
        bytes += xattr_bytes_of(xattrs, &n);
        if (n.quota)
            count_row(sums, n.quota, (struct quota_usage){bytes, 1}, 1);
        if (quota_counts_users(n.quota))
            count_row(sums, usage_of_user(n.quota, n.uid), (struct quota_usage){bytes, 1}, 1);
    }
    for (uint32_t i = 0; i < rows->n_pairs; i++) {
        const uint8_t *p = rows->pairs[i].value.p;
        count_row(sums, key_usage_id(rows->pairs[i].key),
                  (struct quota_usage){get_le64(p), get_le64(p + 8)}, UINT64_MAX);
    }
    GHashTableIter it;
    void *value;
    g_hash_table_iter_init(&it, sums);
    while (g_hash_table_iter_next(&it, NULL, &value)) {
        const struct quota_usage *off = value;
        if (off->bytes || off->files)
            fail_msg("a usage row of shard %u lacks %" PRId64 " bytes and %" PRId64 " files", shard,
                     (int64_t)off->bytes, (int64_t)off->files);
    }
}

/* Each usage row equals a count of its shard. */
static inline void audit(struct fake_cluster *k)
{
    struct client *c = fake_client_create(k);
    for (unsigned shard = 0; shard < FAKE_SHARDS; shard++)
        audit_shard(c, shard);
    client_destroy(c);
}
