/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Counts extended attributes. An inode has either their exact size, or none (INODE_XATTRS). It gets one when it
 * enters a quota with attributes, or when one is set on it under a quota, and keeps it from then on.
 */
#include "fs/quota/quota_impl.h"

#include <sys/xattr.h>

/* Marks of raftfs itself, as on a job's result. Only those who may remove a quota can set them. */
#define OWN_PREFIX "trusted.raftfs."

/* Returns the bytes that an attribute counts against a quota. The marks of raftfs count nothing.
 * Nor does the file capability, because a write removes it without reading its size. */
static uint64_t size_of(struct bytes key, struct bytes value)
{
    const struct bytes name = bytes_of(key.p + KEY_XATTR_NAME, key.n - KEY_XATTR_NAME);
    const bool own = name.n > strlen(OWN_PREFIX) && !memcmp(name.p, OWN_PREFIX, strlen(OWN_PREFIX));
    return own || bytes_eq(name, bytes_str(FS_CAPABILITY)) ? 0 : name.n + value.n;
}

void txn_xattrs_counted(struct txn *t, const struct inode *n)
{
    struct key lo, hi;
    range_xattrs(n->ino, &lo, &hi);
    if (n->xattrs == 0)
        txn_empty_range(t, key_view(&lo), key_view(&hi));
}

/* --- those that exist ------------------------------------------------------------------------- */

struct sum {
    bool any;
    uint64_t bytes;
};

static int add_row(void *ctx, struct bytes key, struct bytes value)
{
    struct sum *s = ctx;
    if (key.n <= KEY_XATTR_NAME)
        return -EIO;
    s->any = true;
    s->bytes += size_of(key, value);
    return 0;
}

/* 0; 1: lost a race; or an errno. Each change of an attribute sets the change time. */
static int count_once(struct volume *v, fs_ino ino, uint32_t *ret)
{
    struct txn t CLEANUP(txn_finish) = {0};
    struct sum sum = {0};
    struct inode n;
    struct key lo, hi;
    uint8_t ctime[8];
    range_xattrs(ino, &lo, &hi);
    int rc = inode_read(v, ino, NULL, &n);
    if (rc == 0 && n.xattrs == 0)
        rc = each_row(v, lo, hi, false, add_row, &sum);
    if (rc == 0 && sum.any) {
        put_le64(ctime, n.ctime);
        txn_bytes_at(&t, KEY(key_inode(ino)), INODE_CTIME, bytes_of(ctime, sizeof(ctime)));
        n.xattrs = txn_set_xattr_bytes(&t, &n, MIN(sum.bytes, INODE_XATTR_BYTES_MAX));
        rc = volume_run(v, &t);
    }
    if (rc == 0)
        *ret = n.xattrs;
    return rc;
}

int xattrs_count(struct volume *v, struct inode *n)
{
    for (unsigned tries = 0; n->xattrs == 0; tries++) {
        int rc = count_once(v, n->ino, &n->xattrs);
        if (rc <= 0)
            return rc == -ESTALE ? 0 : rc;
        rc = volume_backoff(tries);
        if (rc)
            return rc;
    }
    return 0;
}

/* --- a change --------------------------------------------------------------------------------- */

/* What the attribute counts, or 0 if there is none. `t` compares that. */
static int read_old(struct volume *v, struct txn *t, struct bytes key, uint64_t *ret)
{
    struct txn read CLEANUP(txn_finish) = {0};
    txn_get(&read, key);
    int rc = volume_run_reads(v, &read);
    if (rc)
        return rc;
    const struct kv_result *r = &read.reply.reads[0];
    if (r->version)
        txn_version(t, key, r->version);
    else
        txn_absent(t, key);
    *ret = r->version ? size_of(key, r->value) : 0;
    return 0;
}

int quota_charge_xattr(struct volume *v, struct txn *t, const struct inode *was,
                       const struct xattr_change *c, bool again, struct quota_hold *ret)
{
    const struct key key = key_xattr(was->ino, c->name);
    struct inode n = *was;
    struct quota_hold hold = {0};
    uint64_t old = 0;
    if (n.xattrs == 0 && !(n.quota && c->value)) {
        txn_same_quota(t, &n);
        txn_same_xattrs(t, &n);
        *ret = hold;
        return 0;
    }
    int rc = again ? xattrs_count(v, &n) : 0;
    if (rc == 0 && inode_xattr_bytes(&n))
        rc = read_old(v, t, key_view(&key), &old);
    if (rc)
        return rc;
    const uint64_t before = inode_xattr_bytes(&n);
    const uint64_t after =
        before - MIN(before, old) + (c->value ? size_of(key_view(&key), *c->value) : 0);
    const bool refused = c->flags & (old ? XATTR_CREATE : XATTR_REPLACE); /* by a compare of t */
    if (!refused && after > INODE_XATTR_BYTES_MAX)
        return -ENOSPC;
    if (!refused && after > before)
        rc = quota_reserve(v, n.quota, n.uid, (struct quota_usage){.bytes = after - before}, &hold);
    if (rc)
        return rc;
    txn_xattrs_counted(t, &n);
    (void)txn_set_xattr_bytes(t, &n, MIN(after, INODE_XATTR_BYTES_MAX));
    *ret = hold;
    return 0;
}
