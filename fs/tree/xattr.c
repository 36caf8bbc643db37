/* SPDX-License-Identifier: Apache-2.0 */
/* Extended attributes: a key each, except for ACLs (acl.c). Which names exist is Linux's rule; who may is the kernel's. */
#include <linux/limits.h>
#include <sys/xattr.h>
#include "cluster/base/clock.h"
#include "fs/tree/tree_impl.h"

static bool in_space(const char *name, const char *space)
{
    return g_str_has_prefix(name, space) && name[strlen(space)] != '\0';
}

static int check_name(const char *name)
{
    if (name[0] == '\0' || strlen(name) > XATTR_NAME_MAX)
        return -ERANGE;
    if (in_space(name, "user.") || in_space(name, "trusted.") || in_space(name, "security."))
        return 0;
    return acl_kind_of(name) ? 0 : -EOPNOTSUPP;
}

/* --- security.capability: the inode says whether there is one, for writers -------------------- */

static bool is_capability(const char *name)
{
    return strcmp(name, FS_CAPABILITY) == 0;
}

/* The inode of a file that is open here is known. The kernel asks before each write, so it gets the
 * answer without a request to the cluster. It also asks before each chown. */
static bool has_no_capability(struct volume *v, fs_ino ino)
{
    struct vnode *vn CLEANUP(vnode_put) = vnode_find(v, ino);
    struct inode n;
    if (!vn)
        return cache_inode(v->cache, clock_boot_ns(), ino, NULL, &n) == CACHED_VALID &&
               !(n.flags & INODE_CAPABILITY);
    pthread_mutex_lock(&vn->lock);
    bool none = vn->known && !(vn->last.flags & INODE_CAPABILITY);
    pthread_mutex_unlock(&vn->lock);
    return none;
}

/* value NULL: removes it. 0; 1: a compare failed, t says which: 0 is the inode's head. */
static int change_capability(struct volume *v, struct txn *t, struct inode *n,
                             const struct bytes *value, int flags)
{
    struct bytes key = KEY(key_xattr(n->ino, FS_CAPABILITY));
    txn_head(t, n);
    if (flags & XATTR_CREATE)
        txn_absent(t, key);
    if (flags & XATTR_REPLACE)
        txn_exists(t, key);
    n->flags = (uint8_t)(value ? n->flags | INODE_CAPABILITY : n->flags & ~INODE_CAPABILITY);
    txn_set_flags(t, n);
    if (value)
        txn_put(t, key, *value);
    else
        txn_delete(t, key);
    /* So that a mount on which it is open looks at it again before it appends. */
    txn_step_unread(v, t, n->ino);
    txn_time64(t, KEY(key_inode(n->ino)), INODE_CTIME);
    return volume_run(v, t);
}

static int set_capability(struct volume *v, fs_ino ino, const struct bytes *value, int flags)
{
    struct vnode *vn CLEANUP(vnode_put) = vnode_get(v, ino);
    pthread_mutex_lock(&vn->lock);
    vn->capability_removed = !value && vn->writable > 0;
    pthread_mutex_unlock(&vn->lock);
    int flushed = vnode_flush(vn, FLUSH_BARRIER); /* what was written before does not clear it */
    if (flushed < 0)
        return flushed;
    for (unsigned tries = 0;; tries++) {
        struct txn t CLEANUP(txn_finish) = {0};
        struct inode n;
        int rc = vnode_refresh(vn, &n);
        if (rc == 0 && !S_ISREG(n.mode))
            rc = -EOPNOTSUPP;
        if (rc == 0)
            rc = change_capability(v, &t, &n, value, flags);
        if (rc == 0) {
            n.data_version++;
            n.ctime = t.reply.time;
            vnode_learn(vn, &n);
        }
        if (rc > 0 && t.reply.failed > 0)
            return flags & XATTR_CREATE ? -EEXIST : -ENODATA;
        if (rc <= 0 || (rc = volume_backoff(tries)))
            return rc;
    }
}

/* --- all -------------------------------------------------------------------------------------- */

/* Of an inode that has no row: whether a kernel references it as a directory. */
static bool is_removed_directory(struct volume *v, fs_ino ino)
{
    struct volume_attr a;
    return removed_dir_getattr(v, ino, -ESTALE, &a) == 0;
}

/* 0; 1: n is outdated; or an errno. */
static int change_once(struct volume *v, const struct inode *n, const struct xattr_change *c,
                       bool again)
{
    struct txn t CLEANUP(txn_finish) = {0};
    struct bytes inode = KEY(key_inode(n->ino)), key = KEY(key_xattr(n->ino, c->name));
    struct quota_hold hold;
    txn_exists(&t, inode);
    if (c->flags & XATTR_CREATE)
        txn_absent(&t, key);
    if (c->flags & XATTR_REPLACE)
        txn_exists(&t, key);
    const unsigned of_quota = t.m.n_compares;
    int rc = quota_charge_xattr(v, &t, n, c, again, &hold);
    if (rc)
        return rc == -EDQUOT && !again ? 1 : rc;
    if (c->value)
        txn_renew(&t, key, *c->value); /* so that it can be replaced on a full disk */
    else
        txn_delete(&t, key);
    txn_time64(&t, inode, INODE_CTIME);
    rc = volume_run(v, &t);
    quota_release(v, &hold);
    if (rc <= 0 || t.reply.failed >= of_quota)
        return rc;
    if (t.reply.failed == 0)
        return -ESTALE;
    return c->flags & XATTR_CREATE ? -EEXIST : -ENODATA;
}

/* The first try reads nothing: it takes the inode from the cache, or assumes that it has no quota. */
static int change_xattr(struct volume *v, fs_ino ino, const struct xattr_change *c)
{
    struct inode n;
    if (cache_inode(v->cache, clock_boot_ns(), ino, NULL, &n) == CACHED_NOT)
        n = (struct inode){.ino = ino};
    int rc = change_once(v, &n, c, false);
    for (unsigned tries = 0; rc > 0; tries++) {
        rc = volume_backoff(tries);
        if (rc == 0)
            rc = inode_read(v, ino, NULL, &n);
        if (rc == 0)
            rc = change_once(v, &n, c, true);
    }
    if (rc == -ESTALE && is_removed_directory(v, ino)) /* what is set on it is gone with it */
        return c->flags & XATTR_REPLACE ? -ENODATA : 0;
    return rc;
}

int volume_setxattr(struct volume *v, fs_ino ino, const char *name, const void *value, size_t n,
                    int flags, const struct volume_caller *who)
{
    if (quota_is_xattr(name))
        return quota_setxattr(v, ino, name, &(struct bytes){value, n}, flags, who);
    int rc = check_name(name);
    if (rc)
        return rc;
    if (n > XATTR_VALUE_MAX)
        return -E2BIG;
    if (flags & ~(XATTR_CREATE | XATTR_REPLACE))
        return -EINVAL;
    const struct bytes text = bytes_of(value, n);
    if (acl_kind_of(name)) /* Linux ignores the flags for these */
        return acl_xattr_set(v, ino, acl_kind_of(name), text, who);
    if (is_capability(name))
        return set_capability(v, ino, &text, flags);
    return change_xattr(v, ino, &(struct xattr_change){name, &text, flags});
}

/* False: it has some besides ACLs, or that is unknown. */
static bool has_no_xattrs(struct volume *v, fs_ino ino)
{
    prefetch_for_xattrs(v, ino);
    return cache_has_no_xattrs(v->cache, clock_boot_ns(), ino);
}

static int error_for_absent(const char *name)
{
    /* ls(1) then asks no other file for its label. */
    return strcmp(name, "security.selinux") == 0 ? -EOPNOTSUPP : -ENODATA;
}

int64_t volume_getxattr(struct volume *v, fs_ino ino, const char *name, void *value, size_t n)
{
    if (quota_is_xattr(name))
        return quota_getxattr(v, ino, name, value, n);
    int rc = check_name(name);
    if (rc)
        return rc;
    if (acl_kind_of(name))
        return acl_xattr_get(v, ino, acl_kind_of(name), value, n);
    if (is_capability(name) && has_no_capability(v, ino))
        return -ENODATA;
    if (has_no_xattrs(v, ino))
        return error_for_absent(name);
    struct txn t CLEANUP(txn_finish) = {0};
    txn_get(&t, KEY(key_xattr(ino, name)));
    t.leased = true;
    rc = volume_run_reads(v, &t);
    if (rc)
        return rc;
    const struct kv_result *r = &t.reply.reads[0];
    if (r->version == 0)
        return error_for_absent(name);
    if (n > 0 && r->value.n > n)
        return -ERANGE;
    if (n > 0 && r->value.n > 0)
        memcpy(value, r->value.p, r->value.n);
    return (int64_t)r->value.n;
}

/* Names, each with its NUL. */
static int list_names(struct volume *v, fs_ino ino, GString *ret)
{
    struct key lo, hi;
    range_xattrs(ino, &lo, &hi);
    struct scanner s CLEANUP(scanner_finish) = volume_scanner(v);
    txn_keys(&s.request, key_view(&lo), key_view(&hi), SCAN_ENTRIES_MAX);
    s.request.leased = true;
    for (const struct kv_pair *p; (p = scanner_next(&s));) {
        if (p->key.n <= KEY_XATTR_NAME || p->key.n >= sizeof(lo.p))
            return -EIO;
        g_string_append_len(ret, (const char *)p->key.p + KEY_XATTR_NAME,
                            (gssize)(p->key.n - KEY_XATTR_NAME));
        g_string_append_c(ret, '\0');
        if (ret->len > XATTR_LIST_MAX)
            return -E2BIG;
    }
    return s.err;
}

int64_t volume_listxattr(struct volume *v, fs_ino ino, char *list, size_t n)
{
    GString *names = g_string_new(NULL);
    int64_t rc = acl_xattr_list(v, ino, names);
    if (rc == 0 && !has_no_xattrs(v, ino))
        rc = list_names(v, ino, names);
    if (rc == 0) {
        rc = (int64_t)names->len;
        if (n > 0 && names->len > n)
            rc = -ERANGE;
        else if (n > 0)
            memcpy(list, names->str, names->len);
    }
    g_string_free(names, TRUE);
    return rc;
}

int volume_removexattr(struct volume *v, fs_ino ino, const char *name,
                       const struct volume_caller *who)
{
    if (quota_is_xattr(name))
        return quota_setxattr(v, ino, name, NULL, 0, who);
    int rc = check_name(name);
    if (rc)
        return rc;
    if (acl_kind_of(name))
        return acl_xattr_set(v, ino, acl_kind_of(name), BYTES_NONE, who);
    if (is_capability(name))
        return set_capability(v, ino, NULL, XATTR_REPLACE);
    return change_xattr(v, ino, &(struct xattr_change){name, NULL, XATTR_REPLACE});
}
