/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Decides as whom a request is executed.
 *
 * A workstation's root can name any user and invent any list of groups. So none is sent, and a user gets the most
 * that any choice among the certificate's groups would give. The workstation's kernel has made the exact check.
 */
#include "cluster/base/log.h"
#include "fs/guest/impl.h"

static struct volume_caller caller_of(const struct guest_rights *rights, struct guest_user named)
{
    if (!rights->one_user)
        return (struct volume_caller){.uid = named.uid, .gid = named.gid, .capable = !named.uid};
    if (!id_ranges_contain(&rights->uids, named.uid))
        return (struct volume_caller){
            .uid = rights->uid, .gid = rights->gid, .capable = !rights->uid};
    /* Not nobody's group instead, which would open the user's files to every workstation. */
    const uint32_t gid = id_ranges_contain(&rights->gids, named.gid) ? named.gid : VOLUME_NO_GID;
    return (struct volume_caller){.uid = named.uid, .gid = gid, .possible_groups = &rights->gids};
}

void op_act_as(struct op *r, struct guest_user named)
{
    r->who = caller_of(r->rights, named);
    r->who.pid = r->head.pid;
}

static bool permits(const struct op *r, const struct acl *acl, const struct volume_attr *dir,
                    uint32_t uid, int mask)
{
    const struct volume_caller who = caller_of(r->rights, (struct guest_user){.uid = uid});

    return acl_permits(acl, dir, &who, mask);
}

/* Users whom neither the directory nor its ACL names are all alike, so a few of each range include one if it has any. */
static bool permits_anybody(const struct op *r, const struct acl *acl,
                            const struct volume_attr *dir, int mask)
{
    const struct id_ranges *uids = &r->rights->uids;
    bool may = permits(r, acl, dir, ID_NOBODY, mask) || permits(r, acl, dir, dir->uid, mask);

    for (unsigned i = 0; !may && i < acl->n; i++)
        may = acl->entries[i].tag == ACL_USER && permits(r, acl, dir, acl->entries[i].id, mask);
    for (unsigned i = 0; i < uids->n; i++)
        for (uint32_t k = 0; !may && k <= MIN(uids->at[i].last - uids->at[i].first, acl->n + 2);
             k++)
            may = permits(r, acl, dir, uids->at[i].first + k, mask);
    return may;
}

int op_anybody_may(const struct op *r, const struct volume_attr *dir, int mask)
{
    uint8_t value[ACL_XATTR_MAX];
    struct acl acl = {0};
    int rc = volume_access(r->volume, dir, &r->who, mask);

    if (rc != -EACCES || !op_from_workstation(r))
        return rc;
    const int64_t n =
        dir->has_acl ? volume_getxattr(r->volume, dir->ino, ACL_XATTR_ACCESS, value, sizeof(value))
                     : -ENODATA;
    if (n < 0 && n != -ENODATA)
        return (int)n;
    rc = n > 0 ? acl_from_xattr(bytes_of(value, (size_t)n), &acl) : 0;
    return rc ? rc : permits_anybody(r, &acl, dir, mask) ? 0 : -EACCES;
}

void op_explain_refusal(const struct op *r)
{
    const uint32_t opcode = r->head.opcode;
    const bool creates = opcode == FUSE_CREATE || opcode == FUSE_TMPFILE || opcode == FUSE_MKNOD ||
                         opcode == FUSE_MKDIR || opcode == FUSE_SYMLINK;

    if (creates && r->who.gid == VOLUME_NO_GID)
        log_limited(LOG_WARN, "guest group",
                    "a guest's certificate lacks the primary group of a user subtree=%s uid=%u "
                    "gid=%u: the user can create files only in setgid directories; see --gids of "
                    "`raftfsctl cert add`",
                    r->rights->directory, r->head.uid, r->head.gid);
}
