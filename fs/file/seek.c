/* SPDX-License-Identifier: Apache-2.0 */
/*
 * lseek(2) with SEEK_DATA and SEEK_HOLE.
 *
 * A block that exists in the cluster or in a write buffer is data, whatever it holds, so only keys
 * are read. The buffers are checked first: a block that is flushed meanwhile still counts as data.
 */
#include "fs/file/file.h"

#include <unistd.h>

#define NEAR_STRIPES 4 /* looked at one by one before all shards are asked */

struct search {
    struct volume *v;
    struct inode n;
    uint64_t end;     /* blocks from this one on are not in the cluster */
    bool full;        /* and all below it are */
    GArray *buffered; /* uint64_t: blocks written here */
};

static void add_buffered(struct search *s, const struct buffer *b)
{
    for (unsigned i = 0; i < buffer_count(b) && !b->tail; i++) {
        uint64_t block = buffer_at(b, i)->off / FS_BLOCK;
        g_array_append_val(s->buffered, block);
    }
}

/* ret_size: the file's, as this mount sees it. */
static int search_begin(struct search *s, struct vnode *vn, uint64_t *ret_size)
{
    int rc = vnode_place_appended(vn);
    if (rc)
        return rc;
    pthread_mutex_lock(&vn->lock);
    add_buffered(s, &vn->flushing);
    add_buffered(s, &vn->dirty);
    pthread_mutex_unlock(&vn->lock);
    rc = vnode_newest(vn, &s->n);
    if (rc)
        return rc;
    pthread_mutex_lock(&vn->lock);
    *ret_size = vnode_size(vn, s->n.size);
    pthread_mutex_unlock(&vn->lock);
    s->end = (MIN(s->n.size, s->n.hi) + FS_BLOCK - 1) / FS_BLOCK;
    s->full = s->n.counted && !inode_has_holes(&s->n);
    return 0;
}

static bool is_buffered(const struct search *s, uint64_t block)
{
    for (unsigned i = 0; i < s->buffered->len; i++)
        if (g_array_index(s->buffered, uint64_t, i) == block)
            return true;
    return false;
}

/* Lowers *first to the first block of [from, to) that is in the cluster. */
static int first_stored(struct search *s, uint64_t from, uint64_t to, uint64_t *first)
{
    GArray *found = g_array_new(FALSE, FALSE, sizeof(struct found));
    GArray *ranges = data_ranges(s->v, inode_content(&s->n), from, to);
    int rc = 0;
    for (unsigned i = 0; i < ranges->len && rc == 0; i++) {
        struct block_range r = g_array_index(ranges, struct block_range, i);
        r.to = MIN(r.to, *first);
        for (uint64_t at = r.from; at < r.to && rc == 0 && found->len == 0;)
            rc = scan_blocks(s->v, inode_content_id(&s->n), &r, &at, 1, false, found);
        if (found->len)
            *first = g_array_index(found, struct found, 0).block;
        g_array_set_size(found, 0);
    }
    g_array_free(ranges, TRUE);
    g_array_free(found, TRUE);
    return rc;
}

/* Finds the first block with data, starting at `from`. Sets *ret to UINT64_MAX if there is none. */
static int next_data(struct search *s, uint64_t from, uint64_t *ret)
{
    uint64_t first = UINT64_MAX;
    for (unsigned i = 0; i < s->buffered->len; i++) {
        uint64_t block = g_array_index(s->buffered, uint64_t, i);
        if (block >= from)
            first = MIN(first, block);
    }
    uint64_t near = MIN(from + NEAR_STRIPES * BLOCKS_PER_STRIPE, s->end);
    int rc = 0;
    if (from < s->end && s->full)
        first = from;
    else if (from < s->end)
        rc = first_stored(s, from, near, &first);
    if (rc == 0 && near < MIN(s->end, first))
        rc = first_stored(s, near, s->end, &first);
    *ret = first;
    return rc;
}

/* The first block of a range that is a hole; r->to: it has none. */
static int hole_in_range(struct search *s, const struct block_range *r, uint64_t *ret)
{
    GArray *found = g_array_new(FALSE, FALSE, sizeof(struct found));
    uint64_t hole = r->from;
    int rc = 0;
    for (uint64_t from = r->from; from < r->to && rc == 0;) {
        g_array_set_size(found, 0);
        rc = scan_blocks(s->v, inode_content_id(&s->n), r, &from, BLOCKS_PER_STRIPE, false, found);
        for (unsigned i = 0; i < found->len; i++) {
            uint64_t block = g_array_index(found, struct found, i).block;
            while (hole < block && is_buffered(s, hole))
                hole++;
            if (hole < block)
                break;
            hole = block + 1;
        }
        if (hole < from)
            break;
    }
    while (hole < r->to && is_buffered(s, hole))
        hole++;
    g_array_free(found, TRUE);
    *ret = hole;
    return rc;
}

static int next_hole(struct search *s, uint64_t from, uint64_t *ret)
{
    uint64_t hole = s->full ? MAX(from, s->end) : from;
    int rc = 0;
    while (hole < s->end && rc == 0) {
        uint64_t to = MIN((hole / BLOCKS_PER_STRIPE + 1) * BLOCKS_PER_STRIPE, s->end);
        GArray *ranges = data_ranges(s->v, inode_content(&s->n), hole, to);
        to = g_array_index(ranges, struct block_range, 0).to;
        rc = hole_in_range(s, &g_array_index(ranges, struct block_range, 0), &hole);
        g_array_free(ranges, TRUE);
        if (hole < to)
            break;
    }
    while (hole >= s->end && is_buffered(s, hole))
        hole++;
    *ret = hole;
    return rc;
}

int file_confirm_holes(struct vnode *vn)
{
    struct inode now;
    const int rc = vnode_newest(vn, &now);
    return rc ? rc : inode_confirm_hole(&now);
}

int64_t volume_seek(struct volume_file *f, uint64_t off, int whence)
{
    struct search s = {.v = f->vn->v, .buffered = g_array_new(FALSE, FALSE, sizeof(uint64_t))};
    uint64_t size = 0, block = 0;
    int rc = whence == SEEK_DATA || whence == SEEK_HOLE ? volume_file_usable(f) : -EINVAL;
    if (rc == 0)
        rc = search_begin(&s, f->vn, &size);
    if (rc == 0) /* a lost write would look like a hole */
        rc = vnode_check_read(f->vn, UINT64_MAX);
    if (rc == 0 && off >= size)
        rc = -ENXIO;
    if (rc == 0)
        rc = whence == SEEK_DATA ? next_data(&s, off / FS_BLOCK, &block)
                                 : next_hole(&s, off / FS_BLOCK, &block);
    if (rc == 0 && !s.full && off / FS_BLOCK < s.end)
        rc = file_confirm_holes(f->vn);
    g_array_free(s.buffered, TRUE);
    if (rc)
        return rc;
    if (block < size / FS_BLOCK + 1)
        off = MAX(off, block * FS_BLOCK);
    else
        off = size;
    if (whence == SEEK_DATA && off >= size)
        return -ENXIO;
    return (int64_t)MIN(off, size);
}
