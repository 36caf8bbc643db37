/* SPDX-License-Identifier: Apache-2.0 */
#include "fs/fuse/relay/privilege.h"

#include <errno.h>
#include <fcntl.h>
#include "fs/acl/acl.h"
#include "fs/fuse/base/caller_privilege.h"
#include "fs/guest/protocol.h"
#include "fs/saved/resume.h"

#define QUOTA_PREFIX "raftfs.quota."
#define NOBODY       65534

static bool changes_quota(const struct fuse_in_header *h)
{
    const char *name = (const char *)(h + 1);

    if (h->opcode == FUSE_SETXATTR)
        name += FUSE_COMPAT_SETXATTR_IN_SIZE;
    else if (h->opcode != FUSE_REMOVEXATTR)
        return false;
    return strncmp(name, QUOTA_PREFIX, strlen(QUOTA_PREFIX)) == 0;
}

bool relay_is_command(const struct fuse_in_header *h)
{
    return h->opcode == FUSE_SETXATTR &&
           strcmp((const char *)(h + 1) + FUSE_COMPAT_SETXATTR_IN_SIZE, WRITEBACK_XATTR) == 0;
}

int relay_apply_privilege(struct fuse_in_header *h)
{
    struct caller_privilege process;
    const struct volume_caller who = {.uid = h->uid, .source = &process.source};
    bool privileged;

    caller_privilege_init(&process, (pid_t)h->pid, h->uid);
    if (h->opcode == FUSE_LISTXATTR)
        privileged = caller_may_list_trusted(&who);
    else if (h->opcode == FUSE_FALLOCATE)
        privileged = capable_on_mount(&who, CAP_FSETID);
    else if (!changes_quota(h) && !relay_is_command(h))
        return 0;
    else if (caller_may_administer(&who))
        privileged = true;
    else
        return EPERM; /* here, because a certificate for one user makes the node ignore the uid */
    h->uid = privileged ? 0 : h->uid ? h->uid : NOBODY;
    return 0;
}

static bool lacks_fsetid(const struct fuse_in_header *h)
{
    struct caller_privilege process;
    const struct volume_caller who = {.uid = h->uid, .source = &process.source};

    caller_privilege_init(&process, (pid_t)h->pid, h->uid);
    return !capable_on_mount(&who, CAP_FSETID);
}

void relay_flag_truncation(struct fuse_in_header *h)
{
    struct fuse_open_in *open = (void *)(h + 1);
    struct fuse_create_in *create = (void *)(h + 1);
    struct fuse_setattr_in *setattr = (void *)(h + 1);

    if (h->opcode == FUSE_OPEN && (open->flags & O_TRUNC) && lacks_fsetid(h))
        open->open_flags |= FUSE_OPEN_KILL_SUIDGID;
    if (h->opcode == FUSE_CREATE && (create->flags & O_TRUNC) && lacks_fsetid(h))
        create->open_flags |= FUSE_OPEN_KILL_SUIDGID;
    if (h->opcode == FUSE_SETATTR && (setattr->valid & FATTR_SIZE) && lacks_fsetid(h))
        setattr->valid |= FATTR_KILL_SUIDGID;
}

/* The VOLUME_* fields that it sets, as far as they need the owner. An ACL counts as the mode; the node ignores the mark
 * for other extended attributes. */
static unsigned owned_fields_of(const struct fuse_in_header *h)
{
    const struct fuse_setattr_in *in = (const void *)(h + 1);

    if (h->opcode == FUSE_SETXATTR || h->opcode == FUSE_REMOVEXATTR)
        return VOLUME_MODE;
    if (h->opcode != FUSE_SETATTR || (in->valid & FATTR_SIZE))
        return 0;
    const unsigned atime = in->valid & FATTR_ATIME_NOW ? VOLUME_ATIME_NOW : VOLUME_ATIME,
                   mtime = in->valid & FATTR_MTIME_NOW ? VOLUME_MTIME_NOW : VOLUME_MTIME;
    return (in->valid & FATTR_MODE ? VOLUME_MODE : 0) | (in->valid & FATTR_UID ? VOLUME_UID : 0) |
           (in->valid & FATTR_GID ? VOLUME_GID : 0) | (in->valid & FATTR_ATIME ? atime : 0) |
           (in->valid & FATTR_MTIME ? mtime : 0);
}

bool relay_needs_owner_check(const struct fuse_in_header *h)
{
    return h->uid != 0 && owned_fields_of(h) != 0;
}

bool relay_may_act_as_owner(const struct fuse_in_header *h, struct bytes refusal)
{
    struct caller_privilege process;
    const struct volume_caller who = {.uid = h->uid, .pid = h->pid, .source = &process.source};
    struct guest_owner owner;

    if (refusal.n != sizeof(struct fuse_out_header) + sizeof(owner))
        return false;
    memcpy(&owner, refusal.p + sizeof(struct fuse_out_header), sizeof(owner));
    const struct volume_attr now = {.uid = owner.uid, .gid = owner.gid};
    caller_privilege_init(&process, (pid_t)h->pid, h->uid);
    /* The new values matter only to the owner. */
    return caller_check_setattr(&now, &who, owned_fields_of(h), &now) != -EPERM;
}
