/* SPDX-License-Identifier: Apache-2.0 */
/*
 * acl.h - POSIX access control lists (acl(5)): their formats, and the permission check. Pure.
 *
 * An entry has 8 bytes: le16 tag, le16 permissions, le32 id. The value of an extended attribute
 * system.posix_acl_* is le32 2, then the entries. An inode's tail has the entries of its default ACL
 * (INODE_DEFAULT_ACL counts them), then those of its access ACL (if INODE_HAS_ACL).
 *
 * In an access ACL the permissions of the owner, the mask and others are those of the inode's mode,
 * whatever is stored. So a chmod leaves the tail alone, and a new inode inherits a default ACL byte for
 * byte. An access ACL that the mode can express is not stored.
 */
#pragma once

#include <linux/posix_acl.h>
#include <string.h>
#include "fs/acl/capability.h"
#include "fs/volume.h"

struct inode;

#define ACL_XATTR_ACCESS  "system.posix_acl_access"
#define ACL_XATTR_DEFAULT "system.posix_acl_default"

#define ACL_ENTRIES_MAX 128
#define ACL_ENTRY_SIZE  8
#define ACL_XATTR_MAX   (4 + ACL_ENTRIES_MAX * ACL_ENTRY_SIZE)

enum acl_kind { ACL_KIND_NONE, ACL_KIND_ACCESS, ACL_KIND_DEFAULT };

/* Valid, or empty. */
struct acl {
    unsigned n;
    struct acl_entry {
        uint16_t tag;  /* ACL_USER_OBJ and the like */
        uint16_t perm; /* R_OK, W_OK, X_OK */
        uint32_t id;   /* of ACL_USER and ACL_GROUP */
    } entries[ACL_ENTRIES_MAX];
};

static inline enum acl_kind acl_kind_of(const char *xattr_name)
{
    if (strcmp(xattr_name, ACL_XATTR_ACCESS) == 0)
        return ACL_KIND_ACCESS;
    return strcmp(xattr_name, ACL_XATTR_DEFAULT) == 0 ? ACL_KIND_DEFAULT : ACL_KIND_NONE;
}

/* Accepts what Linux does. A value without entries gives an empty ACL. -EINVAL; -E2BIG: too many
 * entries; -EOPNOTSUPP: another version. */
NODISCARD int acl_from_xattr(struct bytes value, struct acl *ret);
size_t acl_to_xattr(const struct acl *acl, uint8_t ret[ACL_XATTR_MAX]); /* returns the length */
/* The result of getxattr(2): the length, which size 0 asks for; -ERANGE; -ENODATA if it is empty. */
NODISCARD int64_t acl_getxattr(const struct acl *acl, void *value, size_t size);

/* An ACL of an inode that has its tail; empty if there is none. -EIO: the tail is damaged. */
NODISCARD int acl_from_inode(const struct inode *n, enum acl_kind kind, struct acl *ret);
/* The entries as a tail stores them, in `a`. */
struct bytes acl_to_tail(const struct acl *acl, struct arena *a);

/* Whether it says more than a mode can. */
static inline bool acl_is_extended(const struct acl *acl)
{
    return acl->n > 3;
}
/* The permission bits (0777) that go with an ACL that is not empty. */
uint32_t acl_mode(const struct acl *acl);
void acl_chmod(struct acl *acl, uint32_t mode);
void acl_from_mode(uint32_t mode, struct acl *ret); /* three entries */
/* Gives a user and the mask all permissions. Changes nothing if the ACL is empty or full. */
void acl_grant_all(struct acl *acl, uint32_t uid);

/* Also true of a group that it may be in (possible_groups). */
bool acl_caller_in_group(const struct volume_caller *who, uint32_t gid);
/* Whether it may leave the setgid bit on a file with this owner and group, when it sets the mode. */
bool acl_may_setgid(const struct volume_caller *who, uint32_t uid, uint32_t gid);
/* Linux's check of a new mode, owner, group or times; not of a size. which, want: as for volume_setattr.
 * 0; -EPERM; or W_OK: it takes write permission. */
NODISCARD int acl_check_setattr(const struct volume_attr *a, const struct volume_caller *who,
                                unsigned which, const struct volume_attr *want);
/* Linux's check of `mask` (R_OK, W_OK, X_OK) on a file with this access ACL. acl NULL or empty: it has
 * none. */
bool acl_permits(const struct acl *acl, const struct volume_attr *a,
                 const struct volume_caller *who, int mask);
/* False: acl_permits gives the same result with and without the file's ACL. */
bool acl_matters(const struct volume_attr *a, const struct volume_caller *who);
