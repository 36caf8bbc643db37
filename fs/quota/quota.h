/* SPDX-License-Identifier: Apache-2.0 */
/*
 * quota.h - directory quotas: their limits, the check before a change, the borders between them, and
 * reports. README.md has the design; core/quota_usage.c keeps the counts.
 *
 * Any thread. Errors are negative errnos. Nothing here sends a request or starts a thread for an inode
 * whose quota number is 0.
 */
#pragma once

#include "fs/core/core.h"

/* --- quota.c --- */
struct quota_state *quota_create(void);
void quota_stop(struct volume *v); /* ends its threads; an unfinished count goes to another mount */
void quota_destroy(struct quota_state *q);
/* The cluster has key_walker: counts the trees in the background, unless another mount does. */
void quota_wake_walker(struct volume *v);

/* --- enforce.c --- */
/* Sets `want` aside before a change of an inode that `uid` owns. -EDQUOT: it would exceed a limit, also after the
 * files that this mount has just removed are reclaimed. May send requests. */
NODISCARD int quota_reserve(struct volume *v, uint32_t quota, uint32_t uid, struct quota_usage want,
                            struct quota_hold *ret);
/* Once the change is committed, logged or has failed. Empties the hold. Takes only a leaf lock. */
void quota_release(struct volume *v, struct quota_hold *hold);
/* The mount has more or fewer orphans with saved contents (data/rollback.h). They count for no quota, so
 * quota_reserve does not wait for them. Takes no lock. */
void quota_note_holders(struct volume *v, int change);

/* --- rename_link.c --- */
/* An inode on its way to a name in another place. */
struct crossing {
    uint32_t quota; /* for which it counts afterwards */
    struct quota_hold hold;
};
/* Plans a rename of n between these directories; from NULL: a link. -EXDEV or -EDQUOT, which may be due
 * to outdated directories. After 0 the caller releases ret->hold. May update n->xattrs. */
NODISCARD int crossing_plan(struct volume *v, struct inode *n, const struct inode *from,
                            const struct inode *to, struct crossing *ret);
/* The same for a link that neither a border nor a limit refuses. */
NODISCARD int crossing_force(struct volume *v, struct inode *n, const struct inode *to,
                             struct crossing *ret);
/* The transaction also compares n's head, and the quota numbers of the directories. */
void txn_cross(struct volume *v, struct txn *t, const struct inode *n, const struct crossing *c);

/* --- count_xattr_bytes.c --- */
struct xattr_change {
    const char *name;
    const struct bytes *value; /* NULL: removes it */
    int flags; /* XATTR_CREATE, XATTR_REPLACE: the transaction compares them already */
};
/* Checks the quota, and appends what keeps its usage exact to the transaction that makes the change. n may be
 * outdated: t compares what matters. Unless `again`, n is assumed to have no attributes that are not counted, so
 * -EDQUOT may be wrong. After 0 the caller releases *ret. -ENOSPC: beyond INODE_XATTR_BYTES_MAX. */
NODISCARD int quota_charge_xattr(struct volume *v, struct txn *t, const struct inode *n,
                                 const struct xattr_change *c, bool again, struct quota_hold *ret);

/* --- limits.c: the extended attributes raftfs.quota.bytes, .files, .user-bytes and .user-files - */
bool quota_is_xattr(const char *name);
/* As volume_getxattr. */
NODISCARD int64_t quota_getxattr(struct volume *v, fs_ino ino, const char *name, void *value,
                                 size_t n);
/* As volume_setxattr; value NULL removes it. -EPERM, -ENOTDIR, -EINVAL, -ERANGE. */
NODISCARD int quota_setxattr(struct volume *v, fs_ino ino, const char *name,
                             const struct bytes *value, int flags, const struct volume_caller *who);
/* For the transaction that deletes a directory: ends the quota that was set on it, if any. */
void txn_end_quota(struct txn *t, const struct inode *dir);

/* --- recount.c --- */
/* After a salvage or rescue, counts all usage again. Call it before the volume changes any file. */
NODISCARD int quota_recount(struct volume *v, struct errmsg *msg);

/* --- report.c --- */
/* Who asks. It is called only under a limit for each user, because finding out may be slow. */
typedef uint32_t quota_caller_fn(void *ctx);
/* volume_statfs as seen from an inode: if it counts for a quota, the figures are those of the quota. Its owner, unless
 * that is root, sees the owner's own limits and usage instead, if the quota has limits for each user. */
NODISCARD int quota_statfs(struct volume *v, fs_ino ino, quota_caller_fn *caller, void *ctx,
                           struct statvfs *ret);

struct quota_user {
    uint32_t uid;
    struct quota_usage used;
};
struct quota_report {
    struct quota_record record;
    struct quota_usage used;
    char *path;
    uint32_t uid;     /* of the directory */
    bool public_path; /* every user can find the path by listing directories */
    bool
        keep_path; /* set by the caller, in `before`: quota_list copies the path, and saves its requests */
    GArray *users; /* struct quota_user, sorted; empty unless it counts users */
};
/* All quotas (struct quota_report), sorted by path; the caller unrefs the array. `before` is NULL, or an earlier
 * result whose paths stand in where reading them would recall a write delegation. *ret_partial: some groups did
 * not answer, so the usage is too low. */
NODISCARD int quota_list(struct volume *v, const GArray *before, GArray **ret, bool *ret_partial);
