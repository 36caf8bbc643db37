/* SPDX-License-Identifier: Apache-2.0 */
/* Reads a file as this mount shows it: the blocks in the cluster, overlaid with buffered writes. */
#include "fs/data/data_impl.h"

#include "cluster/base/clock.h"

struct view { /* of a file, as one read begins */
    uint64_t drops;
    uint64_t size;     /* in the cluster, as last heard */
    fs_ino content_id; /* where its blocks lay by then */
    bool buffered;     /* all of the range is in the newest buffer */
};

static void look(struct vnode *vn, void *p, size_t n, uint64_t off, struct view *ret)
{
    pthread_mutex_lock(&vn->lock);
    ret->drops = vn->drops;
    ret->size = vn->known ? vn->last.size : 0;
    ret->content_id = vnode_content(vn).id;
    ret->buffered =
        !buffer_empty(&vn->dirty) && !vn->dirty.tail && buffer_covers(&vn->dirty, off, n);
    if (ret->buffered)
        buffer_overlay(&vn->dirty, p, n, off);
    pthread_mutex_unlock(&vn->lock);
}

/* What is buffered over what was read: a count, or -EAGAIN if a flush ended in between. Behind the
 * cluster's size there may be what a crash left, so what no buffer has is zeros there. */
static int64_t overlay(struct vnode *vn, const struct view *view, uint8_t *p, size_t n,
                       uint64_t off)
{
    pthread_mutex_lock(&vn->lock);
    bool valid = vn->drops == view->drops;
    uint64_t end = vnode_size(vn, view->size), stored = MAX(view->size, off);
    n = end > off ? MIN(n, end - off) : 0;
    if (stored < off + n)
        memset(p + (stored - off), 0, off + n - stored);
    buffer_overlay(&vn->flushing, p, n, off);
    buffer_overlay(&vn->dirty, p, n, off);
    pthread_mutex_unlock(&vn->lock);
    return valid ? (int64_t)n : -EAGAIN;
}

static bool shows_truncation(const struct inode *before, const struct inode *after)
{
    return after->data_version > before->data_version &&
           (after->size < before->size || after->emptied != before->emptied ||
            inode_may_have_shrunk(after, before->data_version) ||
            inode_content_id(after) != inode_content_id(before));
}

int inode_confirm_hole(const struct inode *now)
{
    return now->flags & INODE_RECLAIMING ? -EIO : 0;
}

/* Some of the data was not there: a hole, or the file was cut after `before` was read. -EAGAIN: it has
 * changed, so that nobody knows. The last try ignores mere writes, because others may never pause. */
static int check_hole(struct vnode *vn, const struct inode *before, bool last, struct view *view)
{
    struct inode n;
    int rc = vnode_newest(vn, &n);
    if (rc)
        return rc;
    view->size = MIN(view->size, n.size);
    bool changed = last ? shows_truncation(before, &n) : n.data_version != before->data_version;
    return changed ? -EAGAIN : inode_confirm_hole(&n);
}

/* The blocks of a file without links may be reclaimed while its data version stays. */
bool contents_are_wanted(struct volume *v, const struct inode *n)
{
    return S_ISREG(n->mode) && n->nlink > 0 && n->size > 0 && n->size <= CONTENT_CACHE_FILE_MAX &&
           !content_cache_has(v->data->content_cache, n->ino, n->data_version) &&
           !marks_has(volume_marks(v), n->ino);
}

void contents_offer(struct volume *v, const struct inode *n,
                    const struct bytes blocks[BLOCKS_WITH_INODE])
{
    if (contents_are_wanted(v, n))
        content_cache_offer(v->data->content_cache, n->ino, n->data_version, n->size, blocks);
}

size_t contents_bytes(struct volume *v)
{
    return content_cache_bytes(v->data->content_cache);
}

void contents_shrink(struct volume *v, size_t bytes)
{
    content_cache_shrink(v->data->content_cache, bytes);
}

/* What this mount has written or prefetched, if the file is still so. */
static bool read_cached(struct vnode *vn, void *p, size_t n, uint64_t off, struct inode *ret)
{
    if (marks_has(volume_marks(vn->v), vn->ino) ||
        __atomic_load_n(&vn->v->removed, __ATOMIC_RELAXED))
        return false;
    return cache_inode(vn->v->cache, clock_boot_ns(), vn->ino, NULL, ret) == CACHED_VALID &&
           content_cache_read(vn->v->data->content_cache, vn->ino, ret->data_version, p, n, off);
}

/* One try: a count, or -EAGAIN if the file changed meanwhile. */
static int64_t read_once(struct vnode *vn, void *p, size_t n, uint64_t off, bool last,
                         uint64_t *near)
{
    struct view view;
    look(vn, p, n, off, &view);
    if (view.buffered)
        return (int64_t)n;
    /* The read needs the current size. Another mount may have extended the file, or may have
     * truncated it without yet freeing the blocks that lie far from the inode. */
    struct inode now;
    size_t done = off < FS_INODE_STRIPE ? MIN(n, FS_INODE_STRIPE - off) : 0;
    int rc = 0;
    if (!done)
        rc = inode_get(vn->v, vn->ino, NULL, &now);
    else if (!read_cached(vn, p, done, off, &now))
        rc = data_read_small(vn->v, vn->ino, view.content_id, p, done, off, &now, near);
    if (rc)
        return rc;
    vnode_learn(vn, &now);
    view.size = now.size; /* not a newer one: the data was read with this */
    size_t stored = view.size > off ? MIN(n, view.size - off) : 0;
    if (done < stored)
        rc = data_read(vn->v, inode_content(&now), (uint8_t *)p + done, stored - done, off + done,
                       near);
    if (rc > 0)
        rc = check_hole(vn, &now, last, &view);
    return rc ? rc : overlay(vn, &view, p, n, off);
}

/* A read that was overtaken by changes is repeated, in the end without flushes of this mount. */
int64_t read_settled(struct vnode *vn, void *p, size_t n, uint64_t off, uint64_t *near)
{
    int64_t got = -EAGAIN;
    for (unsigned tries = 0; tries < READ_TRIES && got == -EAGAIN; tries++) {
        *near = 0;
        got = read_once(vn, p, n, off, false, near);
    }
    if (got != -EAGAIN)
        return got;
    int rc = vnode_claim(vn);
    if (rc)
        return rc;
    while (got == -EAGAIN) { /* now only after a truncation, or the end of a session */
        *near = 0;
        got = read_once(vn, p, n, off, true, near);
    }
    vnode_release(vn);
    return got;
}
