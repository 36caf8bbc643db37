/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Checks the quota of a file before it grows, so that no flush has to. What a buffered write has reserved
 * stays with the vnode until the flush has charged it.
 */
#include "fs/data/data_impl.h"

/* With vnode.lock held: the size once the buffers are flushed. */
static uint64_t final_size(const struct vnode *vn)
{
    uint64_t size = vn->last.size;
    size =
        vn->flushing.tail ? size + buffer_end(&vn->flushing) : MAX(size, buffer_end(&vn->flushing));
    return vn->dirty.tail ? size + buffer_end(&vn->dirty) : MAX(size, buffer_end(&vn->dirty));
}

/* *ret_quota: the one that was checked. */
static int reserve(struct vnode *vn, uint64_t n, bool append, uint32_t *ret_quota,
                   struct quota_hold *ret)
{
    struct quota_usage want = {0};
    pthread_mutex_lock(&vn->lock);
    *ret_quota = vn->last.quota;
    const uint32_t uid = vn->last.uid;
    if (*ret_quota) {
        uint64_t size = final_size(vn), end = MIN(append ? size + n : n, FS_FILE_MAX);
        want.bytes = end > size ? quota_bytes(end) - quota_bytes(size) : 0;
    }
    pthread_mutex_unlock(&vn->lock);
    return quota_reserve(vn->v, *ret_quota, uid, want, ret);
}

int vnode_may_grow(struct vnode *vn, uint64_t n, bool append, struct quota_hold *ret)
{
    struct inode known, now;
    uint32_t quota;
    int rc = vnode_known(vn, &known);
    if (rc == 0)
        rc = reserve(vn, n, append, &quota, ret);
    if (rc != -EDQUOT)
        return rc;
    /* Another mount may have moved or extended the file, or changed its owner. */
    rc = vnode_refresh(vn, &now);
    if (rc == 0 && now.quota == quota && now.uid == known.uid && now.size == known.size)
        return -EDQUOT;
    return rc ? rc : reserve(vn, n, append, &quota, ret);
}

void vnode_trim_hold(struct vnode *vn)
{
    if (vn->hold.bytes == 0)
        return;
    uint64_t needed = quota_bytes(final_size(vn)) - quota_bytes(vn->last.size);
    struct quota_hold spare = vn->hold;
    spare.bytes -= MIN(spare.bytes, needed);
    vn->hold.bytes -= spare.bytes;
    quota_release(vn->v, &spare);
}

void vnode_grown(struct vnode *vn, struct quota_hold *hold)
{
    if (hold->bytes == 0)
        return;
    pthread_mutex_lock(&vn->lock);
    if (vn->hold.quota != hold->quota || vn->hold.uid != hold->uid)
        quota_release(vn->v, &vn->hold);
    hold->bytes += vn->hold.bytes;
    vn->hold = *hold;
    vnode_trim_hold(vn);
    pthread_mutex_unlock(&vn->lock);
    *hold = (struct quota_hold){0};
}
