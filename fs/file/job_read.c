/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Fast reads for jobs, which check the data version of their input themselves.
 *
 * Large files are read directly from the node in this process. Only that node's single thread can
 * look up an inode or lend blocks, and a reader has to wait for it. So the inode is read once, and
 * one loan covers a whole stripe. A loan shows the blocks as they were when it was made, so one later look at the inode
 * confirms all its holes.
 */
#include "cluster/base/local_read.h"
#include "fs/file/file.h"

struct pinned {
    struct content content;
    uint64_t size;
    struct loan *loan;    /* NULL: it was refused */
    uint64_t at, end;     /* the last block read; the first block beyond the loan */
    bool met_hole;        /* in the present read, and it is not confirmed */
    bool holes_confirmed; /* those of the loan */
};

static int pinned_create(struct vnode *vn, struct pinned **ret)
{
    struct inode n;
    int rc = vnode_newest(vn, &n);
    if (rc)
        return rc;
    *ret = g_new(struct pinned, 1);
    **ret = (struct pinned){.content = inode_content(&n), .size = n.size};
    return 0;
}

void pinned_destroy(struct volume *v, struct pinned *p)
{
    if (p)
        v->near->end(p->loan);
    g_free(p);
}

/* Borrows this block and the following ones in its stripe. */
static void borrow(struct volume *v, struct pinned *p, uint64_t block)
{
    struct key lo, hi;
    p->end = schema_stripe_end(block);
    range_blocks(schema_block_shard(p->content, block, v->shards), p->content.id, block, p->end,
                 &lo, &hi);
    v->near->end(p->loan);
    p->loan = v->near->borrow(v->near, key_view(&lo), key_view(&hi));
    p->holes_confirmed = false;
}

/* Reads n bytes within one block. False: the node cannot serve them. */
static bool read_block(struct volume *v, struct pinned *p, uint8_t *to, size_t n, uint64_t off)
{
    uint64_t block = off / FS_BLOCK;
    struct key key = schema_block_key(p->content, block, v->shards);
    struct local_read read = {.key = key_view(&key), .off = off % FS_BLOCK, .len = n, .to = to};
    if (block >= p->end || (p->loan && block != p->at && block != p->at + 1))
        borrow(v, p, block);
    p->at = block;
    int err = p->loan ? v->near->read(p->loan, &read) : -ERR_NOT_FOUND;
    if (err == -ERR_CLOSED) {
        borrow(v, p, block);
        err = p->loan ? v->near->read(p->loan, &read) : -ERR_NOT_FOUND;
    }
    if (err == 0 && read.got < n) {
        memset(to + read.got, 0, n - read.got);
        p->met_hole |= !p->holes_confirmed;
    }
    return err == 0;
}

/* Returns how many leading bytes the node has served. */
static size_t read_blocks(struct volume *v, struct pinned *p, uint8_t *to, size_t n, uint64_t off)
{
    size_t done = 0, most = off < p->size ? MIN(n, p->size - off) : 0;
    while (done < most) {
        size_t k = MIN(most - done, FS_BLOCK - (off + done) % FS_BLOCK);
        if (!read_block(v, p, to + done, k, off + done))
            break;
        done += k;
    }
    return done;
}

int64_t volume_read_pinned(struct volume_file *f, void *p, size_t n, uint64_t off)
{
    struct volume *v = f->vn->v;
    if (!v->near || off + n <= FS_INODE_STRIPE) /* one request reads these with the inode */
        return volume_read(f, p, n, off);
    int rc = f->pinned ? 0 : pinned_create(f->vn, &f->pinned);
    if (rc)
        return rc;
    f->pinned->met_hole = false;
    size_t done = read_blocks(v, f->pinned, p, n, off);
    rc = f->pinned->met_hole ? file_confirm_holes(f->vn) : 0;
    if (rc)
        return rc;
    f->pinned->holes_confirmed |= f->pinned->met_hole;
    int64_t rest = done < n ? volume_read(f, (uint8_t *)p + done, n - done, off + done) : 0;
    if (rest < 0)
        return rest;
    __atomic_fetch_add(&f->read_near, done, __ATOMIC_RELAXED);
    return (int64_t)done + rest;
}
