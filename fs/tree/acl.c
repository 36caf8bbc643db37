/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Reads, changes and inherits the ACLs in an inode's tail (fs/acl/acl.h).
 *
 * An access ACL goes with the mode, so data/setattr.c writes it. It follows the default ACL, whose length
 * is in the head. So a transaction that compares the head knows where to write it.
 */
#include <sys/xattr.h>
#include "cluster/base/clock.h"
#include "fs/tree/tree_impl.h"

/* A directory that was removed while a kernel references it has no row, and no ACLs. */
static int read_inode(struct volume *v, fs_ino ino, struct txn *t, struct inode *ret)
{
    struct volume_attr a;
    int rc = inode_get(v, ino, t, ret);
    if (rc != -ESTALE || removed_dir_getattr(v, ino, rc, &a))
        return rc;
    *ret = (struct inode){.ino = ino, .mode = a.mode};
    return 0;
}

/* --- reading ---------------------------------------------------------------------------------- */

int64_t acl_xattr_get(struct volume *v, fs_ino ino, enum acl_kind kind, void *value, size_t size)
{
    struct txn t CLEANUP(txn_finish) = {0};
    struct inode n;
    struct acl acl;
    int rc = read_inode(v, ino, &t, &n);
    if (rc == 0)
        rc = acl_from_inode(&n, kind, &acl);
    return rc ? rc : acl_getxattr(&acl, value, size);
}

int acl_xattr_list(struct volume *v, fs_ino ino, GString *names)
{
    struct inode n;
    int rc = read_inode(v, ino, NULL, &n);
    if (rc == 0 && (n.flags & INODE_HAS_ACL))
        g_string_append_len(names, ACL_XATTR_ACCESS, sizeof(ACL_XATTR_ACCESS));
    if (rc == 0 && n.default_entries)
        g_string_append_len(names, ACL_XATTR_DEFAULT, sizeof(ACL_XATTR_DEFAULT));
    return rc;
}

/* --- changing --------------------------------------------------------------------------------- */

static struct bytes default_part(const struct inode *n)
{
    return bytes_of(n->tail.p, MIN(n->tail.n, (size_t)n->default_entries * ACL_ENTRY_SIZE));
}

/* 0; 1: the directory has changed; or an errno. */
static int replace_default(struct volume *v, const struct inode *dir, const struct acl *acl)
{
    if (acl->n == 0 && dir->default_entries == 0)
        return 0; /* cp -a asks for that in each directory */
    struct txn t CLEANUP(txn_finish) = {0};
    struct bytes key = KEY(key_inode(dir->ino)), entries = acl_to_tail(acl, &t.arena);
    const size_t old = default_part(dir).n;
    const uint8_t count = (uint8_t)acl->n;
    txn_head(&t, dir);
    if (dir->tail.n) /* an ACL ends with its only entry for others, so no longer one matches */
        txn_bytes_at(&t, key, INODE_SIZE, dir->tail);
    txn_write(&t, key, INODE_DEFAULT_ACL, bytes_of(&count, 1));
    txn_truncate(&t, key, INODE_SIZE);
    if (entries.n)
        txn_write(&t, key, INODE_SIZE, entries);
    if (dir->tail.n > old)
        txn_write(&t, key, INODE_SIZE + entries.n, bytes_of(dir->tail.p + old, dir->tail.n - old));
    txn_time64(&t, key, INODE_CTIME);
    return volume_run(v, &t);
}

static int set_default(struct volume *v, fs_ino ino, const struct acl *acl)
{
    for (unsigned tries = 0;; tries++) {
        struct txn t CLEANUP(txn_finish) = {0};
        struct inode n;
        int rc = read_inode(v, ino, &t, &n);
        if (rc)
            return rc;
        if (S_ISLNK(n.mode))
            return -EOPNOTSUPP;
        if (!S_ISDIR(n.mode))
            return acl->n ? -EACCES : 0;
        rc = n.nlink ? replace_default(v, &n, acl) : 0;
        if (rc <= 0 || (rc = volume_backoff(tries)))
            return rc;
    }
}

static int set_access(struct volume *v, fs_ino ino, const struct acl *acl,
                      const struct volume_caller *who)
{
    const struct volume_attr none = {0};
    const struct setattr s = {.who = who, .which = VOLUME_ACL, .a = &none, .acl = acl};
    struct volume_attr a;
    int rc = inode_setattr(v, ino, s, &a);
    return removed_dir_getattr(v, ino, rc, &a);
}

int acl_xattr_set(struct volume *v, fs_ino ino, enum acl_kind kind, struct bytes value,
                  const struct volume_caller *who)
{
    struct acl acl;
    int rc = v->read_only ? -EROFS : acl_from_xattr(value, &acl);
    if (rc)
        return rc;
    return kind == ACL_KIND_DEFAULT ? set_default(v, ino, &acl) : set_access(v, ino, &acl, who);
}

/* --- inheriting ------------------------------------------------------------------------------- */

/* A hint will do, because the create compares it. */
static int get_with_tail(struct volume *v, fs_ino dir, struct txn *t, struct inode *ret)
{
    if (cache_inode(v->cache, clock_boot_ns(), dir, &t->arena, ret) != CACHED_NOT)
        return 0;
    int rc = inode_get(v, dir, t, ret);
    return rc == -ESTALE ? -ENOENT : rc;
}

static struct bytes join(struct arena *a, struct bytes first, struct bytes second)
{
    uint8_t *p = arena_alloc(a, first.n + second.n);
    memcpy(p, first.p, first.n);
    memcpy(p + first.n, second.p, second.n);
    return bytes_of(p, first.n + second.n);
}

int txn_inherit_acl(struct volume *v, struct txn *t, struct inode *parent, struct inode *n)
{
    if (!inherits_acl(parent, n->mode))
        return 0;
    struct txn read CLEANUP(txn_finish) = {0};
    struct inode now;
    struct acl acl;
    int rc = get_with_tail(v, parent->ino, &read, &now);
    if (rc == 0)
        rc = acl_from_inode(&now, ACL_KIND_DEFAULT, &acl);
    if (rc)
        return rc;
    if (now.default_entries != parent->default_entries) {
        *parent = now;
        parent->tail = BYTES_NONE;
        return 1;
    }
    const struct bytes entries = arena_copy(&t->arena, default_part(&now));
    txn_bytes_at(t, KEY(key_inode(parent->ino)), INODE_SIZE, entries);
    n->mode &= ~0777U | acl_mode(&acl);
    if (S_ISDIR(n->mode)) {
        n->default_entries = parent->default_entries;
        n->tail = entries;
    }
    if (acl_is_extended(&acl)) {
        n->flags |= INODE_HAS_ACL;
        n->tail = S_ISDIR(n->mode) ? join(&t->arena, entries, entries) : entries;
    }
    return 0;
}
