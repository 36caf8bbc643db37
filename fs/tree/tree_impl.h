/* SPDX-License-Identifier: Apache-2.0 */
/* tree_impl.h - the calls between the files of fs/tree. */
#pragma once

#include "fs/acl/acl.h"
#include "fs/orphan/orphan.h"
#include "fs/prefetch/prefetch.h"
#include "fs/quota/quota.h"
#include "fs/tree/tree.h"

#define LARGE_DIRECTORY     4096 /* entries beyond which new files' inodes go to hashed shards */
#define MANY_SUBDIRECTORIES 16   /* from so many on, new ones go to other shards */
#define LINK_MAX_NLINK      UINT32_C(0x7fffffff)
#define XATTR_VALUE_MAX     KIB(64)

/* A program has asked about this inode. An answer from the cache sends no request, so without this the client would
 * take the mount for idle, and give up its lease. */
static inline void keep_lease_of(struct volume *v, fs_ino ino)
{
    if (!v->read_only)
        client_keep_lease(v->client, (uint16_t)ino_shard(ino));
}

/* --- name.c --- */
NODISCARD int volume_check_name(const char *name);
struct key name_key(struct volume *v, fs_ino dir, const char *name);
/* The inode behind a name, without buffered writes: one request with a hint, none if the cache is
 * valid. -ENOENT; -ESTALE: the name changed during the lookup, try again. */
NODISCARD int name_get(struct volume *v, fs_ino dir, const char *name, struct inode *ret);
/* Two steps of name_make, also for a whiteout: the number of a new inode, and its initial state. */
NODISCARD int inode_number(struct volume *v, const struct inode *parent, uint32_t mode,
                           fs_ino *ret);
void inode_plan(const struct inode *parent, const struct volume_caller *who,
                const struct making *what, struct inode *n); /* n->ino is set */
/* After n has crossed a border of quotas: if it is open, its next write is checked against the new one. */
void note_crossed(struct volume *v, const struct inode *n, const struct crossing *c);

/* --- acl.c --- */
/* The calls of volume.h for the attributes system.posix_acl_*. An empty value removes the ACL. */
NODISCARD int64_t acl_xattr_get(struct volume *v, fs_ino ino, enum acl_kind kind, void *value,
                                size_t size);
NODISCARD int acl_xattr_set(struct volume *v, fs_ino ino, enum acl_kind kind, struct bytes value,
                            const struct volume_caller *who);
NODISCARD int acl_xattr_list(struct volume *v, fs_ino ino, GString *names); /* each with its NUL */
/* Then the default ACL of the parent takes the place of the umask. */
static inline bool inherits_acl(const struct inode *parent, uint32_t mode)
{
    return parent->default_entries && !S_ISLNK(mode);
}
/* Between inode_plan and txn_put_inode, in a transaction that compares the parent's head: gives n its ACLs
 * and their mode, and appends a compare of the default ACL. n->tail points into t. 1: *parent was stale and
 * is updated, start again. */
NODISCARD int txn_inherit_acl(struct volume *v, struct txn *t, struct inode *parent,
                              struct inode *n);

/* --- attr.c --- */
bool sticky_forbids(const struct inode *dir, const struct inode *victim,
                    const struct volume_caller *who);

/* --- dir.c --- */
/* Reads a small directory into the cache, and finds a name in it. 0; 1: that is not worthwhile; or an
 * errno. */
NODISCARD int list_find(struct volume *v, fs_ino dir, const char *name, fs_ino *ret_ino,
                        uint32_t *ret_type);
