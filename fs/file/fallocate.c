/* SPDX-License-Identifier: Apache-2.0 */
/* fallocate(2): punches holes, zeroes ranges and extends files. It checks space but reserves none. */
#include "fs/data/data.h"

#include <linux/falloc.h>
#include "fs/acl/acl.h"

static int grow(struct vnode *vn, uint64_t end)
{
    struct inode n;
    int rc = getattr_settled(vn, &n);
    if (rc || n.size >= end)
        return rc;
    struct volume_caller daemon = {.capable = true};
    struct volume_attr a = {.size = end};
    return volume_setattr(vn->v, vn->ino, &daemon, VOLUME_SIZE | VOLUME_GROW, &a, &a);
}

/* A lower bound on the bytes that allocating [off, end) needs. It does not check which blocks of a
 * sparse file exist. */
static uint64_t missing(const struct volume_attr *a, uint64_t off, uint64_t end)
{
    uint64_t behind = end > a->size ? end - MAX(off, a->size) : 0, inside = end - off - behind;
    return behind + inside - MIN(inside, a->blocks * 512);
}

static int check_space(struct vnode *vn, uint64_t off, uint64_t end)
{
    struct volume_attr a;
    struct space space;
    int rc = volume_getattr(vn->v, vn->ino, &a);
    if (rc)
        return rc;
    uint64_t need = missing(&a, off, end);
    return need && volume_space(vn->v, &space) && space.available < need ? -ENOSPC : 0;
}

int volume_fallocate(struct volume_file *f, int mode, uint64_t off, uint64_t len,
                     const struct volume_caller *who)
{
    bool hole = mode == (FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE);
    bool zero = (mode & ~FALLOC_FL_KEEP_SIZE) == FALLOC_FL_ZERO_RANGE;
    if (!hole && !zero && (mode & ~FALLOC_FL_KEEP_SIZE))
        return -EOPNOTSUPP;
    if (len == 0)
        return -EINVAL;
    if (off > FS_FILE_MAX || len > FS_FILE_MAX - off)
        return -EFBIG;
    struct vnode *vn = f->vn;
    int rc = volume_file_usable(f);
    if (rc == 0)
        rc = hole || zero ? file_check_overwrite(f, off) : check_space(vn, off, off + len);
    struct inode n;
    if (rc == 0)
        rc = vnode_newest(vn, &n); /* another mount may have made it setuid */
    if (rc == 0)
        rc = inode_drop_privilege(vn, (n.mode & (S_ISUID | S_ISGID)) &&
                                          !capable_on_mount(who, CAP_FSETID));
    if (rc == 0 && (hole || zero))
        rc = vnode_punch(vn, off, off + len);
    if (rc == 0 && !(mode & FALLOC_FL_KEEP_SIZE))
        rc = grow(vn, off + len);
    /* Even after a failure, part of the range may be a hole. */
    change_publish(vn->v->changes, (struct change){.kind = CHANGE_DATA, .ino = vn->ino});
    return rc;
}
