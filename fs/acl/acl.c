/* SPDX-License-Identifier: Apache-2.0 */
#include "fs/acl/acl.h"

#include <errno.h>
#include <unistd.h>
#include "cluster/base/id_ranges.h"
#include "fs/schema/schema.h"

#define XATTR_VERSION 2
#define XATTR_HEADER  4
#define NO_ID         UINT32_MAX

#define NAMED    (ACL_USER | ACL_GROUP)
#define REQUIRED (ACL_USER_OBJ | ACL_GROUP_OBJ | ACL_OTHER)

static_assert(ACL_ENTRIES_MAX <= UINT8_MAX, "one byte counts the entries of a default ACL");

/* --- formats ---------------------------------------------------------------------------------- */

/* Tags are single bits, which rise in the order in which entries must come. */
static bool may_follow(const struct acl_entry *e, unsigned tags_before)
{
    bool known = e->tag != 0 && e->tag <= ACL_OTHER && (e->tag & (e->tag - 1)) == 0;
    if (!known || e->perm > 7)
        return false;
    if (e->tag & NAMED)
        return e->id != NO_ID && tags_before < 2U * e->tag;
    return tags_before < e->tag;
}

static int decode(struct bytes entries, struct acl *ret)
{
    if (entries.n % ACL_ENTRY_SIZE)
        return -EINVAL;
    if (entries.n / ACL_ENTRY_SIZE > ACL_ENTRIES_MAX)
        return -E2BIG;
    struct acl acl = {.n = (unsigned)(entries.n / ACL_ENTRY_SIZE)};
    unsigned tags = 0;
    for (size_t i = 0; i < acl.n; i++) {
        const uint8_t *p = entries.p + i * ACL_ENTRY_SIZE;
        struct acl_entry *e = &acl.entries[i];
        *e = (struct acl_entry){(uint16_t)get_le32(p), (uint16_t)(get_le32(p) >> 16), NO_ID};
        if (e->tag & NAMED)
            e->id = get_le32(p + 4);
        if (!may_follow(e, tags))
            return -EINVAL;
        tags |= e->tag;
    }
    if (acl.n && ((tags & REQUIRED) != REQUIRED || ((tags & NAMED) && !(tags & ACL_MASK))))
        return -EINVAL;
    *ret = acl;
    return 0;
}

static size_t encode(const struct acl *acl, uint8_t *p)
{
    for (size_t i = 0; i < acl->n; i++) {
        const struct acl_entry *e = &acl->entries[i];
        put_le32(p + i * ACL_ENTRY_SIZE, (uint32_t)e->perm << 16 | e->tag);
        put_le32(p + i * ACL_ENTRY_SIZE + 4, e->id);
    }
    return (size_t)acl->n * ACL_ENTRY_SIZE;
}

int acl_from_xattr(struct bytes value, struct acl *ret)
{
    if (value.n == 0)
        return decode(value, ret);
    if (value.n < XATTR_HEADER)
        return -EINVAL;
    if (get_le32(value.p) != XATTR_VERSION)
        return -EOPNOTSUPP;
    return decode(bytes_of(value.p + XATTR_HEADER, value.n - XATTR_HEADER), ret);
}

size_t acl_to_xattr(const struct acl *acl, uint8_t ret[ACL_XATTR_MAX])
{
    put_le32(ret, XATTR_VERSION);
    return XATTR_HEADER + encode(acl, ret + XATTR_HEADER);
}

int64_t acl_getxattr(const struct acl *acl, void *value, size_t size)
{
    uint8_t whole[ACL_XATTR_MAX];
    if (acl->n == 0)
        return -ENODATA;
    size_t n = acl_to_xattr(acl, whole);
    if (size && size < n)
        return -ERANGE;
    if (size)
        memcpy(value, whole, n);
    return (int64_t)n;
}

struct bytes acl_to_tail(const struct acl *acl, struct arena *a)
{
    if (acl->n == 0)
        return BYTES_NONE;
    uint8_t *p = arena_alloc(a, (size_t)acl->n * ACL_ENTRY_SIZE);
    return bytes_of(p, encode(acl, p));
}

/* The entries that a mode shows are the first and the last two: the owner; the mask, or without one
 * the owning group; others. */
uint32_t acl_mode(const struct acl *acl)
{
    const struct acl_entry *e = acl->entries;
    return (uint32_t)(e[0].perm << 6 | e[acl->n - 2].perm << 3 | e[acl->n - 1].perm);
}

void acl_chmod(struct acl *acl, uint32_t mode)
{
    acl->entries[0].perm = mode >> 6 & 7;
    acl->entries[acl->n - 2].perm = mode >> 3 & 7;
    acl->entries[acl->n - 1].perm = mode & 7;
}

void acl_from_mode(uint32_t mode, struct acl *ret)
{
    *ret = (struct acl){
        3, {{ACL_USER_OBJ, 0, NO_ID}, {ACL_GROUP_OBJ, 0, NO_ID}, {ACL_OTHER, 0, NO_ID}}};
    acl_chmod(ret, mode);
}

int acl_from_inode(const struct inode *n, enum acl_kind kind, struct acl *ret)
{
    size_t split = (size_t)n->default_entries * ACL_ENTRY_SIZE;
    if (kind == ACL_KIND_DEFAULT ? split == 0 : !(n->flags & INODE_HAS_ACL)) {
        ret->n = 0;
        return 0;
    }
    if (kind == ACL_KIND_DEFAULT)
        return n->tail.n < split || decode(bytes_of(n->tail.p, split), ret) ? -EIO : 0;
    if (n->tail.n <= split || decode(bytes_of(n->tail.p + split, n->tail.n - split), ret))
        return -EIO;
    acl_chmod(ret, n->mode);
    return 0;
}

/* Entries are sorted by tag. Returns the one that it found or inserted. */
static struct acl_entry *ensure_entry(struct acl *acl, uint16_t tag, uint32_t id)
{
    struct acl_entry *e = acl->entries;
    while (e->tag < tag || (e->tag == ACL_USER && tag == ACL_USER && e->id != id))
        e++;
    if (e->tag != tag) {
        memmove(e + 1, e, (size_t)(acl->entries + acl->n++ - e) * sizeof(*e));
        *e = (struct acl_entry){.tag = tag, .id = id};
    }
    return e;
}

void acl_grant_all(struct acl *acl, uint32_t uid)
{
    if (acl->n == 0 || acl->n == ACL_ENTRIES_MAX)
        return;
    ensure_entry(acl, ACL_USER, uid)->perm = 7;
    ensure_entry(acl, ACL_MASK, UINT32_MAX)->perm = 7;
}

/* --- the check -------------------------------------------------------------------------------- */

bool acl_caller_in_group(const struct volume_caller *who, uint32_t gid)
{
    if (who->possible_groups)
        return id_ranges_contain(who->possible_groups, gid);
    bool found = who->gid == gid;
    for (unsigned i = 0; !found && who->groups && i < who->n_groups; i++)
        found = who->groups[i] == gid;
    return found;
}

bool acl_may_setgid(const struct volume_caller *who, uint32_t uid, uint32_t gid)
{
    return acl_caller_in_group(who, gid) || capable_on_inode(who, CAP_FSETID, uid, gid);
}

/* utimes(2): the owner may set any time. With write permission, both times may be set to now. A
 * truncation sets mtime by itself. */
static int check_times(const struct volume_attr *a, const struct volume_caller *who, unsigned which)
{
    const unsigned present = VOLUME_ATIME_NOW | VOLUME_MTIME_NOW;

    if (!(which & (VOLUME_ATIME | VOLUME_MTIME | present)) || owner_or_capable(who, a->uid))
        return 0;
    if (which & (VOLUME_ATIME | VOLUME_MTIME))
        return -EPERM;
    if ((which & present) == present)
        return W_OK;
    return (which & VOLUME_SIZE) && (which & present) == VOLUME_MTIME_NOW ? 0 : -EPERM;
}

int acl_check_setattr(const struct volume_attr *a, const struct volume_caller *who, unsigned which,
                      const struct volume_attr *want)
{
    const bool owns = who->uid == a->uid;
    const bool keeps_owner = !(which & VOLUME_UID) || (owns && want->uid == a->uid);
    const bool joins = !(which & VOLUME_GID) ||
                       (owns && (want->gid == a->gid || acl_caller_in_group(who, want->gid)));

    if (!(keeps_owner && joins) && !capable_on_inode(who, CAP_CHOWN, a->uid, a->gid))
        return -EPERM;
    if ((which & VOLUME_MODE) && !owner_or_capable(who, a->uid))
        return -EPERM;
    return check_times(a, who, which);
}

/* Unlike acl(5), Linux ignores an ACL whose mask is empty: named users then count as others. */
bool acl_matters(const struct volume_attr *a, const struct volume_caller *who)
{
    return !who->capable && who->uid != a->uid && (a->mode & S_IRWXG);
}

static bool grants(uint32_t perm, int mask)
{
    return ((uint32_t)mask & 7 & ~perm) == 0; /* R_OK, W_OK and X_OK are 4, 2 and 1, as in a mode */
}

/* For a caller other than the owner. One entry must grant all: those of several groups do not add up. */
static bool entries_permit(const struct acl *acl, const struct volume_attr *a,
                           const struct volume_caller *who, int mask)
{
    const uint32_t limit = a->mode >> 3;
    bool member = false;
    for (const struct acl_entry *e = acl->entries; e < acl->entries + acl->n; e++) {
        if (e->tag == ACL_USER && e->id == who->uid)
            return grants(e->perm & limit, mask);
        if ((e->tag != ACL_GROUP_OBJ && e->tag != ACL_GROUP) ||
            !acl_caller_in_group(who, e->tag == ACL_GROUP ? e->id : a->gid))
            continue;
        if (grants(e->perm & limit, mask))
            return true;
        member = !who->possible_groups;
    }
    return !member && grants(a->mode, mask);
}

static bool permissions_permit(const struct acl *acl, const struct volume_attr *a,
                               const struct volume_caller *who, int mask)
{
    if (who->uid == a->uid)
        return grants(a->mode >> 6, mask);
    if (acl && acl->n && acl_matters(a, who))
        return entries_permit(acl, a, who, mask);
    if (who->possible_groups && grants(a->mode, mask))
        return true;
    return grants(acl_caller_in_group(who, a->gid) ? a->mode >> 3 : a->mode, mask);
}

/* No capability executes what nobody may. */
static bool capabilities_permit(const struct volume_attr *a, const struct volume_caller *who,
                                int mask)
{
    bool only_reads = S_ISDIR(a->mode) ? !(mask & W_OK) : mask == R_OK;
    if (only_reads && capable_on_inode(who, CAP_DAC_READ_SEARCH, a->uid, a->gid))
        return true;
    return (!(mask & X_OK) || S_ISDIR(a->mode) || (a->mode & 0111)) &&
           capable_on_inode(who, CAP_DAC_OVERRIDE, a->uid, a->gid);
}

bool acl_permits(const struct acl *acl, const struct volume_attr *a,
                 const struct volume_caller *who, int mask)
{
    return permissions_permit(acl, a, who, mask) || capabilities_permit(a, who, mask);
}
