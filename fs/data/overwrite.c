/* SPDX-License-Identifier: Apache-2.0 */
#include "fs/data/overwrite.h"

#include "fs/data/data_impl.h"

#define OVERWRITE_BLOCKS (OVERWRITE_BYTES / FS_BLOCK)
static_assert(OVERWRITE_BLOCKS <= TXN_WRITES_MAX, "one transaction shrinks them all");

struct overwrite {
    struct volume *v;
    struct inode n; /* the row as it is stored now */
    const struct buffer *b;
    unsigned count;                                                /* of new blocks */
    uint32_t old_len[OVERWRITE_BLOCKS], new_len[OVERWRITE_BLOCKS]; /* in bytes; 0: a hole */
};

bool overwrite_fits(const struct buffer *b)
{
    return buffer_end(b) <= OVERWRITE_BLOCKS * FS_BLOCK;
}

static struct key block_key(const struct overwrite *o, unsigned block)
{
    return schema_block_key(inode_content(&o->n), block, o->v->shards);
}

/* No other mount changes the holder, so a compare fails only if it was reclaimed. */
static int run(struct overwrite *o, struct txn *t)
{
    txn_same_data(t, &o->n);
    int rc = volume_run(o->v, t);
    return rc > 0 ? -EIO : rc;
}

/* Raised before blocks are written, so that reclaim finds them after a crash. */
static int set_hi(struct overwrite *o)
{
    struct txn t CLEANUP(txn_finish) = {0};
    uint64_t end = buffer_end(o->b);
    if (end <= o->n.hi)
        return 0;
    o->n.hi = hi_step(end);
    txn_max64(&t, KEY(key_inode(o->n.ino)), INODE_HI, o->n.hi);
    return run(o, &t);
}

static int read_lengths(struct overwrite *o, unsigned from, unsigned to)
{
    struct txn t CLEANUP(txn_finish) = {0};
    for (unsigned i = from; i < to; i++)
        txn_block_size(&t, KEY(block_key(o, i)));
    int rc = volume_run_reads(o->v, &t);
    if (rc)
        return rc;
    for (unsigned i = from; i < to; i++) {
        const struct kv_result *r = &t.reply.reads[i - from];
        o->old_len[i] = r->version ? (uint32_t)MIN(r->size, FS_BLOCK) : 0;
    }
    return 0;
}

/* An empty write to each block. That takes space only if the block is shared, and ends the sharing. */
static int make_private(struct overwrite *o, unsigned from, unsigned to)
{
    struct txn t CLEANUP(txn_finish) = {0};
    for (unsigned i = from; i < to; i++)
        if (o->old_len[i] && o->new_len[i])
            txn_write(&t, KEY(block_key(o, i)), 0, BYTES_NONE);
    return t.m.n_writes ? run(o, &t) : 0;
}

static int extend(struct overwrite *o, unsigned from, unsigned to)
{
    static const uint8_t zeros[FS_BLOCK];
    struct txn t CLEANUP(txn_finish) = {0};
    for (unsigned i = from; i < to; i++)
        if (o->new_len[i] > o->old_len[i])
            txn_write(&t, KEY(block_key(o, i)), o->old_len[i],
                      bytes_of(zeros, o->new_len[i] - o->old_len[i]));
    return t.m.n_writes ? run(o, &t) : 0;
}

/* Undoes `extend`. Its compare fails if blocks were replaced; any other failure only wastes space. */
static void shrink(struct overwrite *o)
{
    struct txn t CLEANUP(txn_finish) = {0};
    for (unsigned i = BLOCKS_PER_TXN; i < o->count; i++) {
        if (o->new_len[i] <= o->old_len[i])
            continue;
        if (o->old_len[i])
            txn_truncate(&t, KEY(block_key(o, i)), o->old_len[i]);
        else
            txn_delete(&t, KEY(block_key(o, i)));
    }
    if (t.m.n_writes)
        (void)!run(o, &t);
}

static int replace(struct overwrite *o, unsigned from, unsigned to)
{
    struct txn t CLEANUP(txn_finish) = {0};
    struct bytes key = KEY(key_inode(o->n.ino));
    uint64_t stored = 0;
    for (unsigned i = from; i < to; i++) {
        struct extent e = {.off = i * FS_BLOCK, .len = o->new_len[i]};
        if (e.len < FS_BLOCK) /* a full block overwrites all of the old one */
            txn_delete(&t, KEY(block_key(o, i)));
        if (e.len == 0)
            continue;
        e.data = memset(arena_alloc(&t.arena, e.len), 0, e.len);
        buffer_overlay(o->b, e.data, e.len, e.off);
        stored += data_put_extent(o->v, &t, inode_content(&o->n), &e);
    }
    txn_set64(&t, key, INODE_BYTES, buffer_end(o->b));
    txn_add64(&t, key, INODE_DATA_VERSION, 1);
    int rc = run(o, &t);
    if (rc)
        return rc;
    o->n.size = buffer_end(o->b);
    o->n.data_version++;
    o->n.counted += stored;
    return 0;
}

/* Calls `step` for the blocks from `from` on, at most `most` at a time. Each batch lies in one shard, because a read
 * cannot span groups. */
static int in_batches(struct overwrite *o, unsigned from, unsigned most,
                      int (*step)(struct overwrite *o, unsigned from, unsigned to))
{
    int rc = 0;
    for (unsigned to; from < o->count && rc == 0; from = to) {
        to = (unsigned)MIN(MIN(o->count, from + most), schema_stripe_end(from));
        rc = step(o, from, to);
    }
    return rc;
}

bool overwrite_reserve(struct volume *v, const struct inode *n, uint64_t off, uint64_t end)
{
    ASSERT(end <= OVERWRITE_BYTES);
    struct overwrite o = {.v = v, .n = *n, .count = (unsigned)((end + FS_BLOCK - 1) / FS_BLOCK)};
    unsigned first = (unsigned)(off / FS_BLOCK);
    if (in_batches(&o, first, TXN_READS_MAX, read_lengths))
        return false;
    for (unsigned i = first; i < o.count; i++) {
        o.new_len[i] = (uint32_t)MIN(end - i * FS_BLOCK, FS_BLOCK);
        if (o.old_len[i] < o.new_len[i])
            return false;
    }
    return in_batches(&o, first, BLOCKS_PER_TXN, make_private) == 0;
}

int overwrite_contents(struct volume *v, struct inode *n, const struct buffer *b)
{
    ASSERT(buffer_count(b) > 0 && overwrite_fits(b));
    struct overwrite o = {.v = v, .n = *n, .b = b};
    o.n.counted = 1;
    for (unsigned i = 0; i < buffer_count(b); i++) { /* in ascending order */
        const struct extent *e = buffer_at(b, i);
        o.count = (unsigned)(e->off / FS_BLOCK) + 1;
        o.new_len[o.count - 1] = (uint32_t)(e->off % FS_BLOCK) + e->len;
    }
    int rc = set_hi(&o);
    if (rc == 0)
        rc = in_batches(&o, BLOCKS_PER_TXN, TXN_READS_MAX, read_lengths);
    if (rc == 0)
        rc = in_batches(&o, BLOCKS_PER_TXN, BLOCKS_PER_TXN, make_private);
    if (rc)
        return rc;
    rc = in_batches(&o, BLOCKS_PER_TXN, BLOCKS_PER_TXN, extend);
    if (rc == 0)
        rc = replace(&o, 0, MIN(o.count, BLOCKS_PER_TXN));
    if (rc) {
        shrink(&o);
        return rc;
    }
    volume_freed(v); /* the old contents are gone now, so the rest waits for space if it must */
    rc = in_batches(&o, BLOCKS_PER_TXN, BLOCKS_PER_TXN, replace);
    if (rc == 0)
        *n = o.n;
    return rc;
}
