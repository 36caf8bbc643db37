/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Counts a file's blocks, for st_blocks (du) and to know whether it has holes.
 *
 * The inode counts the blocks below the end of the file. A writer knows which blocks are new: all
 * beyond the old end, and none before it if there are no holes. If there are holes, the transaction
 * that writes a block also reads whether it existed. The sum is added to the inode by the last
 * transaction of the flush. A crash before that, or two mounts that fill the same hole, leave the
 * count wrong by what they wrote. So a file with holes is recounted periodically, so rarely that it
 * costs each change less than one key. A file without a count was written by an older raftfs. It
 * gets one when it is truncated to 0, or else with the next change.
 */
#include "fs/data/data_impl.h"

#define COUNT_SOON 65536 /* a file without a count is counted at once up to so many blocks */
#define COUNT_STEP 256   /* changes between two counts, at least */
#define COUNT_MS   500   /* for each answer */

static uint64_t blocks_of(uint64_t size)
{
    return (size + FS_BLOCK - 1) / FS_BLOCK;
}

bool inode_has_holes(const struct inode *n)
{
    return n->counted && n->counted - 1 < blocks_of(n->size);
}

void block_count_begin(struct block_count *y, struct volume *v, const struct inode *n)
{
    *y = (struct block_count){.v = v, .last = UINT64_MAX, .from_zero = !n->counted && n->size == 0};
    y->end = y->from_zero ? 0 : blocks_of(n->size);
    y->holes = inode_has_holes(n);
    y->on = y->from_zero || n->counted > 0;
}

void block_count_put(struct block_count *y, struct txn *t, struct content c, const struct extent *e)
{
    uint64_t block = e->off / FS_BLOCK;
    bool there = data_put_extent(y->v, t, c, e);
    if (!y->on || block == y->last)
        return;
    y->last = block;
    y->delta += there - (block < y->end);
    if (block < y->end && y->holes && t->m.n_reads < TXN_READS_MAX) {
        /* A scan, because even a get of the size may make the node read the block. */
        struct key lo, hi;
        range_blocks(schema_block_shard(c, block, y->v->shards), c.id, block, block + 1, &lo, &hi);
        txn_keys(t, key_view(&lo), key_view(&hi), 1);
    }
}

int64_t block_count_holes(const struct txn *t, unsigned first)
{
    int64_t holes = 0;
    for (uint32_t i = first; i < t->reply.n_reads; i++)
        holes += t->reply.reads[i].n_pairs == 0;
    return holes;
}

void block_count_write(const struct block_count *y, struct txn *t, fs_ino ino)
{
    struct bytes key = KEY(key_inode(ino));
    if (y->on && y->from_zero)
        txn_set64(t, key, INODE_COUNTED, 1);
    if (y->on && y->delta)
        txn_add64(t, key, INODE_COUNTED, y->delta);
}

void block_count_end(struct block_count *y, const struct txn *t, unsigned first, struct inode *n)
{
    /* The known state of the file is older than another mount's count or holes. */
    if (!y->from_zero && n->counted && (!y->on || (!y->holes && n->counted - 1 < y->end))) {
        y->on = false;
        n->counted = 0;
    }
    if (!y->on)
        return;
    int64_t late = block_count_holes(t, first);
    n->counted = (y->from_zero ? 1 : n->counted) + (uint64_t)(y->delta + late);
    if (late == 0)
        return;
    struct txn add CLEANUP(txn_finish) = {0};
    txn_add64(&add, KEY(key_inode(n->ino)), INODE_COUNTED, late);
    (void)!volume_run(y->v, &add); /* or the next count finds them */
}

uint64_t block_count_after_truncate(const struct inode *n, uint64_t size)
{
    if (size == 0 || (n->size == 0 && !n->counted))
        return 1;
    if (size >= n->size)
        return n->counted;
    return n->counted && !inode_has_holes(n) ? 1 + blocks_of(size) : 0;
}

/* --- recounting ------------------------------------------------------------------------------- */

static int count_blocks(struct volume *v, const struct inode *n, uint64_t *ret)
{
    GArray *found = g_array_new(FALSE, FALSE, sizeof(struct found));
    GArray *ranges = data_ranges(v, inode_content(n), 0, blocks_of(MIN(n->size, n->hi)));
    GArray *survey = g_array_new(FALSE, FALSE, sizeof(struct surveyed));
    int rc = survey_ranges(v, inode_content_id(n), ranges, SCAN_ENTRIES_MAX, survey);
    *ret = 0;
    for (unsigned i = 0; i < survey->len; i++) {
        const struct surveyed *s = &g_array_index(survey, struct surveyed, i);
        const struct block_range *r = &s->rest;
        *ret += s->blocks;
        for (uint64_t from = r->from; from < r->to && rc == 0;) {
            g_array_set_size(found, 0);
            rc = scan_blocks(v, inode_content_id(n), r, &from, SCAN_ENTRIES_MAX, false, found);
            *ret += found->len;
        }
    }
    g_array_free(survey, TRUE);
    g_array_free(ranges, TRUE);
    g_array_free(found, TRUE);
    return rc;
}

static bool is_due(const struct inode *n, uint64_t version_before)
{
    uint64_t step = MAX(COUNT_STEP, blocks_of(n->size));
    if (n->size == 0)
        return false;
    if (!n->counted && blocks_of(n->size) <= COUNT_SOON)
        return true;
    return (!n->counted || inode_has_holes(n)) && version_before / step != n->data_version / step;
}

void block_recount(struct vnode *vn, struct inode *n, uint64_t version_before)
{
    uint64_t blocks;
    struct txn t CLEANUP(txn_finish) = {0};
    if (!is_due(n, version_before))
        return;
    struct patience before = patience_begin(COUNT_MS);
    int rc = count_blocks(vn->v, n, &blocks);
    patience_end(before);
    if (rc)
        return;
    txn_same_data(&t, n);
    txn_set64(&t, KEY(key_inode(n->ino)), INODE_COUNTED, 1 + blocks);
    if (volume_run(vn->v, &t) == 0) /* else another mount changed it, and will recount */
        n->counted = 1 + blocks;
}
