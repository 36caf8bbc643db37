/* SPDX-License-Identifier: Apache-2.0 */
/* stat and readlink, the entry point of setattr, and the sticky bit. */
#include "fs/tree/tree_impl.h"

#include "cluster/base/clock.h"
#include "fs/coherence.h"

bool sticky_forbids(const struct inode *dir, const struct inode *victim,
                    const struct volume_caller *who)
{
    return (dir->mode & S_ISVTX) && who->uid != dir->uid && who->uid != victim->uid &&
           !capable_on_inode(who, CAP_FOWNER, victim->uid, victim->gid);
}

/* --- reading ---------------------------------------------------------------------------------- */

int volume_getattr(struct volume *v, fs_ino ino, struct volume_attr *ret)
{
    struct vnode *vn CLEANUP(vnode_put) = vnode_find(v, ino);
    struct inode n;
    int rc = vn ? getattr_settled(vn, &n) : inode_get(v, ino, NULL, &n);
    if (rc == 0) {
        inode_show(v, &n, ret);
        keep_lease_of(v, ino);
    }
    return removed_dir_getattr(v, ino, rc, ret);
}

bool volume_get_valid_attr(struct volume *v, fs_ino ino, struct valid_attr *ret)
{
    struct inode n;
    ret->until_ns = cache_valid_until(v->cache, clock_boot_ns(), ino, &n, &ret->stamp);
    if (ret->until_ns == 0 || !inode_is_cacheable(v, ino))
        return false;
    inode_to_attr(&n, &ret->attr);
    return true;
}

int volume_stat(struct volume *v, fs_ino ino, struct volume_attr *ret)
{
    struct vnode *vn CLEANUP(vnode_put) = vnode_find(v, ino);
    /* An error is its handles' business. */
    int rc = vn ? vnode_flush(vn, FLUSH_STAT) : 0;
    if (rc != -EINTR) /* or tar would find the file shorter than stat has said */
        rc = inode_await_grace(v, ino);
    return rc == -EINTR ? rc : volume_getattr(v, ino, ret);
}

static bool chown_clears_bits(uint32_t mode)
{
    return !S_ISDIR(mode) && ((mode & S_ISUID) || ((mode & S_ISGID) && (mode & S_IXGRP)));
}

/*
 * Linux sends a SETATTR without fields for chown(f, -1, -1), which clears setuid and setgid. It sends the same before a
 * write, for one of two reasons (file_remove_privs):
 * - The write will clear these bits. Then it does no harm to clear them now, but the writer need not be the owner.
 * - It has just removed the file's capabilities. A privileged writer keeps the bits.
 */
static int set_nothing(struct volume *v, fs_ino ino, const struct volume_caller *who,
                       struct volume_attr *ret)
{
    struct vnode *vn CLEANUP(vnode_put) = vnode_get(v, ino);
    struct inode n;
    pthread_mutex_lock(&vn->lock);
    const bool may_be_write = vn->writable > 0, may_keep_bits = vn->capability_removed;
    vn->capability_removed = false;
    pthread_mutex_unlock(&vn->lock);
    int rc = volume_getattr(v, ino, ret);
    if (rc || may_keep_bits || !chown_clears_bits(ret->mode))
        return rc;
    if (!owner_or_capable(who, ret->uid))
        return may_be_write || !capabilities_are_known(who) ? 0 : -EPERM;
    rc = vnode_newest(vn, &n);
    if (rc == 0)
        rc = inode_drop_privilege(vn, true);
    return rc ? rc : volume_getattr(v, ino, ret);
}

int volume_setattr(struct volume *v, fs_ino ino, const struct volume_caller *who, unsigned which,
                   const struct volume_attr *a, struct volume_attr *ret)
{
    if (which == 0)
        return set_nothing(v, ino, who, ret);
    int rc = inode_setattr(v, ino, (struct setattr){.who = who, .which = which, .a = a}, ret);
    return rc == -ESTALE ? removed_dir_setattr(v, ino, which, a, ret) : rc;
}

int volume_drop_privilege(struct volume *v, fs_ino ino)
{
    struct vnode *vn CLEANUP(vnode_put) = vnode_get(v, ino);
    struct inode n;
    int rc = vnode_newest(vn, &n); /* another mount may have set the bits since it was opened */

    return rc || !S_ISREG(n.mode) ? rc : inode_drop_privilege(vn, true);
}

int volume_readlink(struct volume *v, fs_ino ino, char *buf)
{
    struct txn t CLEANUP(txn_finish) = {0};
    struct inode n;
    int rc = inode_get(v, ino, &t, &n);
    if (rc)
        return rc;
    if (!S_ISLNK(n.mode))
        return -EINVAL;
    if (n.tail.n > FS_SYMLINK_MAX)
        return -EIO;
    memcpy(buf, n.tail.p, n.tail.n);
    buf[n.tail.n] = '\0';
    return 0;
}
