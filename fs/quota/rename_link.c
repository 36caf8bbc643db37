/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Renames and links. An inode's own number is compared with that of its new directory, never the numbers of
 * the two directories alone. So nothing that is not counted yet can get behind a walk (walk.c).
 */
#include "fs/quota/quota_impl.h"

/* inside: both directories have the same number. */
static int number_after(const struct inode *n, bool renamed, bool inside, uint32_t there,
                        uint32_t *ret)
{
    bool dir = S_ISDIR(n->mode), only_name = n->nlink == (renamed ? 1 : 0);
    if (dir && (n->flags & INODE_QUOTA_ROOT))
        *ret = n->quota;
    else if (dir ? n->quota == there && !(n->flags & INODE_QUOTA_PENDING)
                 : n->quota == there || only_name)
        *ret = there;
    else if (!dir && inside) /* it had links on both sides when a quota was set */
        *ret = there ? there : n->quota;
    else
        return -EXDEV;
    return 0;
}

/* The nearest directory at or above dir that has a quota of its own, or the root. */
static int quota_root(struct volume *v, fs_ino dir, fs_ino *ret)
{
    while (dir != FS_ROOT) {
        struct inode n;
        int rc = inode_read(v, dir, NULL, &n);
        if (rc)
            return rc == -ESTALE ? -EXDEV : rc;
        if (n.flags & INODE_QUOTA_ROOT)
            break;
        dir = n.parent;
    }
    *ret = dir;
    return 0;
}

/* Nothing is renamed across a border. mv(1) tries to rename each entry of a tree that it copies, so the source
 * would not stay whole if the copy fails. During a walk, the numbers also differ within one quota. */
static int check_same_quota(struct volume *v, const struct inode *from, const struct inode *to)
{
    fs_ino a = 0, b = 0;
    int rc = quota_root(v, from->ino, &a);
    if (rc == 0)
        rc = quota_root(v, to->ino, &b);
    return rc == 0 && a != b ? -EXDEV : rc;
}

static int count_for(struct volume *v, struct inode *n, uint32_t quota)
{
    return quota && quota != n->quota ? xattrs_count(v, n) : 0;
}

int crossing_plan(struct volume *v, struct inode *n, const struct inode *from,
                  const struct inode *to, struct crossing *ret)
{
    struct crossing c = {0};
    bool inside = from && from->quota == to->quota;
    int rc = from && !inside ? check_same_quota(v, from, to) : 0;
    if (rc == 0)
        rc = number_after(n, from != NULL, inside, to->quota, &c.quota);
    if (rc == 0)
        rc = count_for(v, n, c.quota);
    if (rc == 0 && c.quota != n->quota && !inside)
        rc = quota_reserve(v, c.quota, n->uid, inode_usage(n), &c.hold);
    if (rc == 0)
        *ret = c;
    return rc;
}

int crossing_force(struct volume *v, struct inode *n, const struct inode *to, struct crossing *ret)
{
    int rc = count_for(v, n, to->quota);
    if (rc == 0)
        *ret = (struct crossing){.quota = to->quota};
    return rc;
}

void txn_cross(struct volume *v, struct txn *t, const struct inode *n, const struct crossing *c)
{
    if (c->quota == n->quota) {
        txn_same_quota(t, n);
        return;
    }
    txn_same_nlink(t, n);
    if (c->quota)
        txn_xattrs_counted(t, n);
    txn_move_quota(t, n, c->quota);
}
