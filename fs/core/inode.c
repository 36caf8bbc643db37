/* SPDX-License-Identifier: Apache-2.0 */
/* Reads inodes through the cache, and builds the parts of transactions that change them. */
#include "fs/core/core.h"

#include "cluster/base/clock.h"

static bool ino_possible(struct volume *v, fs_ino ino)
{
    return ino != 0 && ino >> 63 == 0 && ino_shard(ino) < v->shards;
}

enum fetch_mode { FETCH_PLAIN, FETCH_LEASED, FETCH_IN_TURN, FETCH_POLL };

static int fetch(struct volume *v, fs_ino ino, enum fetch_mode mode, struct txn *t,
                 struct inode *ret)
{
    if (!ino_possible(v, ino))
        return -ESTALE;
    struct txn own CLEANUP(txn_finish) = {0};
    struct txn *use = t ? t : &own;
    struct cache_ask ask = cache_ask_inode(v->cache, ino);
    txn_reset(use);
    txn_get(use, KEY(key_inode(ino)));
    use->keep = mode != FETCH_POLL;
    use->leased = mode == FETCH_LEASED;
    if (mode == FETCH_IN_TURN)
        turn_ask(v, use, TURN_OF_INODE);
    int rc = volume_run_reads(v, use);
    if (rc)
        return rc;
    const struct kv_result *r = &use->reply.reads[0];
    if (r->version == 0) {
        cache_drop_inode(v->cache, ino);
        return -ESTALE;
    }
    struct inode n;
    rc = inode_decode(ino, r->value, &n);
    if (rc)
        return rc;
    cache_put_inode(v->cache, ask, use->promise, clock_boot_ns(), &n);
    if (!t)
        n.tail = BYTES_NONE;
    *ret = n;
    return 0;
}

int inode_read(struct volume *v, fs_ino ino, struct txn *t, struct inode *ret)
{
    return fetch(v, ino, FETCH_PLAIN, t, ret);
}

int inode_poll(struct volume *v, fs_ino ino, struct inode *ret)
{
    return fetch(v, ino, FETCH_POLL, NULL, ret);
}

int inode_read_in_turn(struct volume *v, fs_ino ino, struct inode *ret)
{
    const int rc = fetch(v, ino, FETCH_IN_TURN, NULL, ret);
    if (rc)
        turn_give_up();
    return rc;
}

int inode_get(struct volume *v, fs_ino ino, struct txn *t, struct inode *ret)
{
    struct inode n;
    if (t)
        txn_reset(t);
    if (cache_inode(v->cache, clock_boot_ns(), ino, t ? &t->arena : NULL, &n) != CACHED_VALID)
        return fetch(v, ino, FETCH_LEASED, t, ret);
    *ret = n;
    return 0;
}

int inode_get_dir(struct volume *v, fs_ino ino, bool hinted, struct inode *ret)
{
    struct inode n;
    if (hinted && cache_inode(v->cache, clock_boot_ns(), ino, NULL, &n) && S_ISDIR(n.mode)) {
        *ret = n;
        return 0;
    }
    int rc = inode_read(v, ino, NULL, &n);
    if (rc)
        return rc == -ESTALE ? -ENOENT : rc;
    if (!S_ISDIR(n.mode))
        return -ENOTDIR;
    *ret = n;
    return 0;
}

unsigned txn_head(struct txn *t, const struct inode *n)
{
    uint8_t *head = arena_alloc(&t->arena, INODE_HEAD);
    inode_head(n, head);
    return txn_bytes_at(t, KEY(key_inode(n->ino)), 0, bytes_of(head, INODE_HEAD));
}

void txn_same_data(struct txn *t, const struct inode *n)
{
    uint8_t *p = arena_alloc(&t->arena, 16);
    put_le64(p, n->size);
    put_le64(p + 8, n->data_version);
    txn_bytes_at(t, KEY(key_inode(n->ino)), INODE_BYTES, bytes_of(p, 16));
}

void txn_same_nlink(struct txn *t, const struct inode *n)
{
    uint8_t *p = arena_alloc(&t->arena, 4);
    put_le32(p, (uint32_t)n->nlink);
    txn_bytes_at(t, KEY(key_inode(n->ino)), INODE_NLINK, bytes_of(p, 4));
}

uint64_t txn_only_appends(struct txn *t, const struct inode *n)
{
    if (n->size == 0) /* no bytes, so nothing to prove */
        return n->entries;
    txn_set64(t, KEY(key_inode(n->ino)), INODE_ENTRIES, inode_next_append(n));
    return inode_next_append(n);
}

void txn_put_inode(struct txn *t, const struct inode *n)
{
    struct bytes key = KEY(key_inode(n->ino));
    txn_put(t, key, inode_value(n, &t->arena));
    txn_time64(t, key, INODE_ATIME);
    txn_touch(t, key);
    txn_time64(t, key, INODE_BTIME);
    txn_count_inode(t, n, 1);
}

void txn_set_flags(struct txn *t, const struct inode *n)
{
    uint8_t *p = arena_alloc(&t->arena, 1);
    *p = n->flags;
    txn_write(t, KEY(key_inode(n->ino)), INODE_FLAGS, bytes_of(p, 1));
}

void txn_touch(struct txn *t, struct bytes key)
{
    txn_time64(t, key, INODE_MTIME);
    txn_time64(t, key, INODE_CTIME);
}

void txn_set64(struct txn *t, struct bytes key, uint64_t off, uint64_t value)
{
    uint8_t *p = arena_alloc(&t->arena, 8);
    put_le64(p, value);
    txn_write(t, key, off, bytes_of(p, 8));
}

void txn_renew(struct txn *t, struct bytes key, struct bytes value)
{
    txn_delete(t, key);
    txn_put(t, key, value);
}
