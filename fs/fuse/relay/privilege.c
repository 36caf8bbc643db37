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

/* The FATTR_* that it sets. An ACL counts as the mode; the node ignores the mark for other extended attributes. */
static uint32_t fields_set_by(const struct fuse_in_header *h)
{
    if (h->opcode == FUSE_SETATTR)
        return ((const struct fuse_setattr_in *)(const void *)(h + 1))->valid;
    return h->opcode == FUSE_SETXATTR || h->opcode == FUSE_REMOVEXATTR ? FATTR_MODE : 0;
}

void relay_ask_for_owner_check(struct fuse_in_header *h)
{
    const uint32_t fields = fields_set_by(h);

    if (h->uid != 0 && fields && !(fields & FATTR_SIZE))
        h->gid = GUEST_CHECK_OWNER;
}

bool relay_waive_owner_check(struct fuse_in_header *h, struct bytes refusal)
{
    const uint32_t fields = fields_set_by(h), times = FATTR_ATIME | FATTR_MTIME;
    struct caller_privilege process;
    const struct volume_caller who = {.uid = h->uid, .pid = h->pid, .source = &process.source};
    struct guest_owner owner;

    if (refusal.n != sizeof(struct fuse_out_header) + sizeof(owner))
        return false;
    memcpy(&owner, refusal.p + sizeof(struct fuse_out_header), sizeof(owner));
    caller_privilege_init(&process, (pid_t)h->pid, h->uid);
    const bool capable = (!(fields & (FATTR_UID | FATTR_GID)) ||
                          capable_on_inode(&who, CAP_CHOWN, owner.uid, owner.gid)) &&
                         (!(fields & (FATTR_MODE | times)) || owner_or_capable(&who, owner.uid));
    /* The last: see may_be_copy_up in fs/fuse/permission.c. */
    const bool waived = capable || !capabilities_are_known(&who) ||
                        (fields == times && !caller_shares_namespace(&who));
    if (waived)
        h->gid = NOBODY;
    return waived;
}
