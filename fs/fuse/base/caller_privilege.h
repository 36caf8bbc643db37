/* SPDX-License-Identifier: Apache-2.0 */
/*
 * caller_privilege.h - the capabilities of the thread that a request of the kernel is for, from /proc.
 *
 * They are unknown if /proc hides the thread (caller.h), or shows it with another user than the request has: then
 * overlayfs or an NFS server acts for that one.
 *
 * Only files that need no ptrace access are read. The others, such as ns/user, may wait for a thread in execve(2),
 * which may be waiting for us.
 */
#pragma once

#include <sys/types.h>
#include "fs/acl/acl.h"

#define CALLER_NO_ID UINT32_MAX /* a user or group that owns no file */

struct caller_privilege {
    struct capability_source source; /* for struct volume_caller */
    pid_t pid;
    uid_t uid;
    bool was_read, known;
    struct capabilities is;
};

/* The text of /proc/PID/status; g_free it. NULL: /proc hides the thread. */
char *caller_status(pid_t pid);
/* The ID for file access in its line "\nUid:" or "\nGid:"; or CALLER_NO_ID. */
uint32_t caller_status_id(const char *status, const char *label);

/* From now on root has all capabilities if /proc hides it. Before any other thread runs. */
void caller_trust_hidden_root(void);

/* Reads nothing yet. The source is valid while the thread waits for its answer; later its number may be another's. */
void caller_privilege_init(struct caller_privilege *p, pid_t pid, uid_t uid);

/* For a request that does not name its caller. Sets the user and group of `who` to those of the thread who->pid, and
 * its source to `p`. They are CALLER_NO_ID if /proc hides it, or if it is a kernel thread, which acts for others. */
void caller_identify(struct caller_privilege *p, struct volume_caller *who);
/* After that: whether it is known, and in our user namespace. */
bool caller_shares_namespace(const struct volume_caller *who);

/* As acl_check_setattr, but 0 if the kernel may know of a capability that /proc does not show. A rootless overlayfs sets
 * the times of a file that it copies up. It has the capabilities of its mounter for that, but /proc shows those of the
 * caller, who may have the same user ID. */
NODISCARD static inline int caller_check_setattr(const struct volume_attr *a,
                                                 const struct volume_caller *who, unsigned which,
                                                 const struct volume_attr *want)
{
    const int r = capabilities_are_known(who) ? acl_check_setattr(a, who, which, want) : 0;

    return r && which == (VOLUME_ATIME | VOLUME_MTIME) && !caller_shares_namespace(who) ? 0 : r;
}

/* Whether it is the ordinary user who has mounted, and so has the certificate or owns the private store. Root's
 * mount has no such user, because every container has a uid 0. */
bool caller_has_mounted(const struct volume_caller *who);
/* Whether it may change quotas, take and remove snapshots, and resume write-back. Logs a refusal that trust_root
 * would prevent. */
bool caller_may_administer(const struct volume_caller *who);
/* Whether trusted.* attributes are listed to it. They are for a root whose capabilities are unknown, or its backups
 * would silently lack them; the kernel guards their values. */
bool caller_may_list_trusted(const struct volume_caller *who);
