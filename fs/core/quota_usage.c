/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Charges inodes to their quota. The usage row lies in the inode's shard and changes in the inode's
 * transaction, so it adds no shard to that, and a crash leaves nothing to repair.
 */
#include "fs/core/core.h"

/* The empty write creates the row if it is absent, so the additions cannot fail. */
static void add_to_row(struct txn *t, fs_ino ino, usage_id id, int64_t bytes, int64_t files)
{
    const struct key key = key_usage(ino_shard(ino), id);
    txn_write(t, key_view(&key), USAGE_SIZE, BYTES_NONE);
    if (bytes)
        txn_add64(t, key_view(&key), USAGE_BYTES, bytes);
    if (files)
        txn_add64(t, key_view(&key), USAGE_FILES, files);
}

static void add_to_owner(struct txn *t, const struct inode *n, int64_t bytes, int64_t files)
{
    const usage_id id = usage_of_user(n->quota, n->uid);
    if (usage_is_of_user(id))
        add_to_row(t, n->ino, id, bytes, files);
}

static void add_usage(struct txn *t, const struct inode *n, int64_t bytes, int64_t files)
{
    if (n->quota == 0 || (bytes == 0 && files == 0))
        return;
    add_to_row(t, n->ino, n->quota, bytes, files);
    add_to_owner(t, n, bytes, files);
}

static struct bytes field32(struct txn *t, uint32_t value)
{
    uint8_t *p = arena_alloc(&t->arena, 4);
    put_le32(p, value);
    return bytes_of(p, 4);
}

void txn_same_quota(struct txn *t, const struct inode *n)
{
    txn_bytes_at(t, KEY(key_inode(n->ino)), INODE_QUOTA, field32(t, n->quota));
}

static void same_owner(struct txn *t, const struct inode *n)
{
    txn_bytes_at(t, KEY(key_inode(n->ino)), INODE_UID, field32(t, n->uid));
}

/* Makes the transaction fail if the size of the inode's contents or extended attributes has
 * changed. */
static void same_sizes(struct txn *t, const struct inode *n)
{
    uint8_t *sizes = arena_alloc(&t->arena, 12);
    put_le32(sizes, n->xattrs);
    put_le64(sizes + 4, n->size);
    txn_bytes_at(t, KEY(key_inode(n->ino)), INODE_XATTRS, bytes_of(sizes, 12));
}

void txn_set_size(struct txn *t, const struct inode *n, uint64_t size)
{
    txn_same_quota(t, n);
    if (quota_counts_users(n->quota))
        same_owner(t, n);
    txn_set64(t, KEY(key_inode(n->ino)), INODE_BYTES, size);
    add_usage(t, n, (int64_t)quota_bytes(size) - (int64_t)quota_bytes(n->size), 0);
}

void txn_set_owner(struct txn *t, const struct inode *n, uint32_t uid, uint64_t size)
{
    struct inode after = *n;
    after.uid = uid;
    after.size = size;
    txn_same_quota(t, n);
    if (quota_counts_users(n->quota))
        same_sizes(t, n);
    txn_write(t, KEY(key_inode(n->ino)), INODE_UID, field32(t, uid));
    add_to_owner(t, n, -(int64_t)inode_usage(&after).bytes, -1);
    add_to_owner(t, &after, (int64_t)inode_usage(&after).bytes, 1);
}

void txn_same_xattrs(struct txn *t, const struct inode *n)
{
    txn_bytes_at(t, KEY(key_inode(n->ino)), INODE_XATTRS, field32(t, n->xattrs));
}

uint32_t txn_set_xattr_bytes(struct txn *t, const struct inode *n, uint64_t bytes)
{
    const uint32_t stored = (uint32_t)bytes + 1;
    ASSERT(bytes <= INODE_XATTR_BYTES_MAX);
    txn_same_quota(t, n);
    txn_same_xattrs(t, n);
    if (quota_counts_users(n->quota))
        same_owner(t, n);
    txn_write(t, KEY(key_inode(n->ino)), INODE_XATTRS, field32(t, stored));
    add_usage(t, n, (int64_t)bytes - (int64_t)inode_xattr_bytes(n), 0);
    return stored;
}

void txn_count_inode(struct txn *t, const struct inode *n, int sign)
{
    add_usage(t, n, sign * (int64_t)inode_usage(n).bytes, sign);
}

void txn_move_quota(struct txn *t, const struct inode *n, uint32_t quota)
{
    struct inode moved = *n;
    same_sizes(t, n);
    txn_same_quota(t, n);
    if (n->quota == quota)
        return;
    if (quota_counts_users(n->quota) || quota_counts_users(quota))
        same_owner(t, n);
    moved.quota = quota;
    txn_write(t, KEY(key_inode(n->ino)), INODE_QUOTA, field32(t, quota));
    txn_count_inode(t, n, -1);
    txn_count_inode(t, &moved, 1);
}
