/* SPDX-License-Identifier: Apache-2.0 */
/* An inode's attributes as this mount shows them: those in the cluster, updated by buffered writes. */
#include "fs/data/data_impl.h"

/* Lays what is buffered here over an inode; false if a flush ended since drops was read. */
static bool overlay_attr(struct vnode *vn, uint64_t drops, struct inode *n)
{
    const struct inode stored = *n;
    pthread_mutex_lock(&vn->lock);
    bool valid = vn->drops == drops;
    if (buffer_count(&vn->dirty) || buffer_count(&vn->flushing)) {
        n->size = vnode_size(vn, n->size);
        if (n->counted) /* or more: a file is not said to have holes where it has none */
            n->counted += buffer_count(&vn->dirty) + buffer_count(&vn->flushing);
        n->mtime = (uint64_t)MAX((int64_t)n->mtime, (int64_t)vn->written_ns);
        n->ctime = (uint64_t)MAX((int64_t)n->ctime, (int64_t)vn->written_ns);
    }
    vnode_overlay_pending_attrs(vn, &stored, n);
    if (vn->dirty.touch || vn->flushing.touch)
        n->ctime = (uint64_t)MAX((int64_t)n->ctime, (int64_t)vn->touched_ns);
    pthread_mutex_unlock(&vn->lock);
    return valid;
}

/* One try: 0; 1: a flush ended meanwhile; or an errno. */
static int getattr_once(struct vnode *vn, struct inode *n)
{
    pthread_mutex_lock(&vn->lock);
    uint64_t drops = vn->drops;
    pthread_mutex_unlock(&vn->lock);
    int rc = vnode_newest(vn, n);
    return rc ? rc : !overlay_attr(vn, drops, n);
}

/* As a read: what was overtaken by flushes is repeated, in the end without them. */
int getattr_settled(struct vnode *vn, struct inode *n)
{
    int rc = vnode_place_appended(vn);
    if (rc)
        return rc;
    rc = 1;
    for (unsigned tries = 0; tries < READ_TRIES && rc == 1; tries++)
        rc = getattr_once(vn, n);
    if (rc != 1)
        return rc;
    rc = vnode_claim(vn);
    if (rc)
        return rc;
    rc = getattr_once(vn, n);
    vnode_release(vn);
    return rc;
}

bool inode_has_buffers(struct volume *v, fs_ino ino)
{
    struct vnode *vn CLEANUP(vnode_put) = vnode_find(v, ino);
    if (!vn)
        return false;
    pthread_mutex_lock(&vn->lock);
    bool has = vnode_is_buffered(vn);
    pthread_mutex_unlock(&vn->lock);
    return has;
}

bool inode_is_cacheable(struct volume *v, fs_ino ino)
{
    struct vnode *vn CLEANUP(vnode_put) = vnode_find(v, ino);
    bool cacheable = true;
    if (vn) {
        pthread_mutex_lock(&vn->lock);
        cacheable = !vnode_is_buffered(vn) && !vn->lost;
        pthread_mutex_unlock(&vn->lock);
    }
    return cacheable &&
           marks_size(volume_marks(v), ino) == 0; /* last: a buffer may become a mark */
}
