/* SPDX-License-Identifier: Apache-2.0 */
/*
 * leases.c - GUEST_LEASE. It tells a guest nothing that a LOOKUP or GETATTR would not, and makes the same checks.
 *
 * A program waits for the first item. The others only renew leases, so they are skipped unless the cache can answer.
 */
#include <unistd.h>
#include "cluster/base/clock.h"
#include "fs/coherence.h"
#include "fs/core/core.h"
#include "fs/fuse_attr.h"
#include "fs/guest/impl.h"

/* For all renewals together. An inode may be cached although one of its ancestors is not. */
#define RENEWALS_MS 2

struct item {
    struct guest_lease_item ids;
    const char *name;
};

/* Returns their number, or -EINVAL or -ENAMETOOLONG. */
static int parse_items(struct bytes data, struct item ret[GUEST_LEASES_MAX])
{
    struct dec d = dec_of(data);
    int n = 0;

    for (; d.n > 0; n++) {
        const uint8_t *ids = dec_take(&d, sizeof(ret->ids));
        if (!ids || n == GUEST_LEASES_MAX)
            return -EINVAL;
        memcpy(&ret[n].ids, ids, sizeof(ret->ids));
        const int rc = op_take_string(&d, ret[n].ids.parent ? 'n' : 't', &ret[n].name);
        if (rc)
            return rc;
    }
    return n > 0 ? n : -EINVAL;
}

static bool grant(const struct op *r, fs_ino ino, struct lease_grant *ret)
{
    return r->in.lease.wants_leases &&
           lease_grant(&r->guest->holder, guest_generation(&r->head), ino, ret);
}

/* The parent's lease covers its names, and the permission to search it. */
static uint32_t lease_name(struct op *r, const struct item *item, fs_ino ino, bool is_leased)
{
    struct lease_grant parent;
    struct volume_attr found;
    fs_ino dir;
    uint64_t hash;

    if (inode_find(r, item->ids.parent, &dir) || name_hidden(dir, item->name) ||
        volume_getattr(r->volume, dir, &found) || !S_ISDIR(found.mode))
        return 0;
    is_leased = is_leased && grant(r, dir, &parent);
    const bool is_private = is_leased && op_from_workstation(r) &&
                            (parent.attr.has_acl || (parent.attr.mode & 0111) != 0111);
    if (op_may(r, dir, X_OK) || volume_lookup(r->volume, dir, item->name, &found) ||
        found.ino != ino)
        return 0;
    /* After a failover, this may be all that the node hears of the name. */
    const struct location at = location_of(dir, item->name);
    inode_moved(r->guest, ino, &at);
    is_leased =
        is_leased && volume_name_until(r->volume, dir, item->name, ino, &hash) >= parent.until_ns;
    return GUEST_NAME_FOUND | (is_leased ? GUEST_NAME_LEASED : 0) |
           (is_private ? GUEST_NAME_PRIVATE : 0);
}

static struct guest_lease_out lease_directory(struct op *r, const struct item *item)
{
    struct lease_grant lease;
    fs_ino ino;

    if (inode_find(r, item->ids.nodeid, &ino) || volume_getattr(r->volume, ino, &lease.attr) ||
        !S_ISDIR(lease.attr.mode))
        return (struct guest_lease_out){0};
    const bool is_leased = grant(r, ino, &lease);
    uint32_t flags = GUEST_FOUND | (is_leased ? GUEST_LEASED : 0);
    if (lease.attr.has_acl)
        flags |= GUEST_HAS_ACL;
    if (item->ids.parent)
        flags |= lease_name(r, item, ino, is_leased);
    return (struct guest_lease_out){.flags = flags, .attr = fuse_attr_of(&lease.attr)};
}

static bool may_lease(const struct op *r, fs_ino ino)
{
    return r->in.lease.wants_leases && lease_may_be_granted(&r->guest->holder, ino);
}

/* As for a READ, a file that is not open is not searched for. */
static struct guest_lease_out lease_file(struct op *r, uint64_t nodeid)
{
    struct content_tags *tags = r->guest->all->tags;
    struct lease_grant lease;
    struct volume_attr a;
    fs_ino ino;

    if (r->in.lease.subject == GUEST_FILE_IF_LEASED && !may_lease(r, nodeid))
        return (struct guest_lease_out){0};
    if (!inode_is_open(r->guest, nodeid) || inode_find(r, nodeid, &ino) ||
        volume_getattr(r->volume, ino, &a) || !S_ISREG(a.mode) || !content_tag_get(tags, ino, &a))
        return (struct guest_lease_out){0};
    const bool is_leased = grant(r, ino, &lease);
    const uint64_t tag = content_tag_find(tags, ino, &a); /* as of the lease */
    if (!tag)
        return (struct guest_lease_out){0};
    /* With the mount's random key, it neither repeats on another node nor counts other guests' files. */
    return (struct guest_lease_out){
        .flags = GUEST_FOUND | (is_leased ? GUEST_LEASED : 0),
        .tag = siphash24(&r->guest->owners, bytes_of(&tag, sizeof(tag))) | 1,
        .attr = fuse_attr_of(&a)};
}

static bool is_cached_directory(const struct op *r, uint64_t nodeid)
{
    struct valid_attr valid;

    return volume_get_valid_attr(r->volume, nodeid == FUSE_ROOT_ID ? r->root : nodeid, &valid) &&
           S_ISDIR(valid.attr.mode);
}

static void renew(struct op *r, const struct item *items, int n, struct guest_lease_out *ret)
{
    if (!may_lease(r, 0))
        return;
    const uint64_t until_ns = clock_boot_ns() + RENEWALS_MS * UINT64_C(1000000);
    const struct patience before = patience_begin(RENEWALS_MS);
    for (int i = 0; i < n && clock_boot_ns() < until_ns; i++)
        if (is_cached_directory(r, items[i].ids.nodeid))
            ret[i] = lease_directory(r, &items[i]);
    patience_end(before);
}

int op_lease(struct op *r)
{
    struct item items[GUEST_LEASES_MAX];
    struct guest_lease_out out[GUEST_LEASES_MAX] = {0};
    fs_ino root;
    const int n = parse_items(r->data, items);

    if (n < 0)
        return n;
    if (items[0].ids.nodeid != r->head.nodeid || r->in.lease.subject > GUEST_FILE_IF_LEASED)
        return -EINVAL;
    const int rc = subtree_root(r, &root);
    if (rc)
        return rc;
    out[0] = r->in.lease.subject == GUEST_DIRECTORY ? lease_directory(r, &items[0])
                                                    : lease_file(r, r->head.nodeid);
    if (op_is_cancelled(r))
        return -EINTR;
    renew(r, items + 1, n - 1, out + 1);
    op_answer(r, out, (size_t)n * sizeof(*out));
    return 0;
}
