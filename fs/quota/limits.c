/* SPDX-License-Identifier: Apache-2.0 */
/* Sets, reads and removes the limits of a directory. It has a quota while at least one is set. */
#include "fs/quota/quota_impl.h"

#include <inttypes.h>
#include <sys/xattr.h>
#include "cluster/base/log.h"
#include "cluster/base/text/size.h"
#include "fs/acl/acl.h"

#define LIMIT_MAX (UINT64_C(1) << 62)

static const char *const names[QUOTA_LIMITS] = {
    [LIMIT_BYTES] = "raftfs.quota.bytes",
    [LIMIT_FILES] = "raftfs.quota.files",
    [LIMIT_USER_BYTES] = "raftfs.quota.user-bytes",
    [LIMIT_USER_FILES] = "raftfs.quota.user-files",
};

/* Returns the limit with this name, or QUOTA_LIMITS if there is none. */
static enum quota_limit limit_of(const char *name)
{
    enum quota_limit which = 0;
    while (which < QUOTA_LIMITS && strcmp(name, names[which]) != 0)
        which++;
    return which;
}

bool quota_is_xattr(const char *name)
{
    return limit_of(name) < QUOTA_LIMITS;
}

static bool is_of_bytes(enum quota_limit which)
{
    return which == LIMIT_BYTES || which == LIMIT_USER_BYTES;
}

static bool is_of_users(enum quota_limit which)
{
    return which == LIMIT_USER_BYTES || which == LIMIT_USER_FILES;
}

/* Digits; for bytes perhaps a unit; perhaps a newline or NUL. */
static int parse_limit(enum quota_limit which, struct bytes text, uint64_t *ret)
{
    if (text.n && (text.p[text.n - 1] == '\n' || text.p[text.n - 1] == '\0'))
        text.n--;
    if (!is_of_bytes(which) && text.n && !g_ascii_isdigit(text.p[text.n - 1]))
        return -EINVAL;
    int err = size_parse(text, LIMIT_MAX, ret);
    return err == -ERR_TOO_BIG ? -ERANGE : -err_errno(err);
}

int64_t quota_getxattr(struct volume *v, fs_ino ino, const char *name, void *value, size_t n)
{
    struct quota_record r = {0};
    struct inode dir;
    char text[24];
    int rc = inode_get(v, ino, NULL, &dir);
    if (rc == 0 && (dir.flags & INODE_QUOTA_ROOT))
        rc = record_read(v, dir.quota, &r, NULL);
    if (rc || !(r.which >> limit_of(name) & 1))
        return rc && rc != -ESTALE ? rc : -ENODATA;
    size_t len = (size_t)g_snprintf(text, sizeof(text), "%" PRIu64, r.limit[limit_of(name)]);
    if (n > 0 && len > n)
        return -ERANGE;
    if (n > 0)
        memcpy(value, text, len);
    return (int64_t)len;
}

/* --- changing them ---------------------------------------------------------------------------- */

struct limit_change {
    enum quota_limit which;
    bool removes;
    uint64_t value;
    int flags;
};

static int apply(const struct limit_change *c, struct quota_record *r)
{
    bool was_set = r->which >> c->which & 1;
    if (was_set && (c->flags & XATTR_CREATE))
        return -EEXIST;
    if (!was_set && (c->removes || (c->flags & XATTR_REPLACE)))
        return -ENODATA;
    r->which = (uint8_t)(c->removes ? r->which & ~(1 << c->which) : r->which | 1 << c->which);
    r->limit[c->which] = c->value;
    return 0;
}

static int txn_begin_quota(struct volume *v, struct txn *t, struct inode *dir,
                           struct quota_record *r)
{
    struct key lo, hi;
    bool empty = dir->entries == 0;
    int rc = xattrs_count(v, dir);
    if (rc)
        return rc;
    txn_xattrs_counted(t, dir);
    range_dentries(dir->ino, 0, &lo, &hi);
    if (empty)
        txn_empty_range(t, key_view(&lo), key_view(&hi));
    r->phase = empty ? QUOTA_READY : QUOTA_COUNTING;
    txn_mark_dir(t, dir, r->number, INODE_QUOTA_ROOT | (empty ? 0 : INODE_QUOTA_PENDING));
    return 0;
}

/* The directory counts for the quota above it again. */
static int txn_rejoin(struct volume *v, struct txn *t, const struct inode *dir)
{
    struct inode parent = {0};
    if (dir->ino != FS_ROOT) {
        int rc = inode_read(v, dir->parent, NULL, &parent);
        if (rc)
            return rc == -ESTALE ? 1 : rc;
        uint8_t *p = arena_alloc(&t->arena, 8);
        put_le64(p, dir->parent);
        txn_bytes_at(t, KEY(key_inode(dir->ino)), INODE_PARENT, bytes_of(p, 8));
        txn_same_quota(t, &parent);
    }
    txn_mark_dir(t, dir, parent.quota, INODE_QUOTA_PENDING);
    return 0;
}

/* At random, so that no counter can fall behind in a rescue. */
static uint32_t draw_number(bool counts_users)
{
    return counts_users ? (uint32_t)g_random_int_range(1, 1 << 24) << 8 : g_random_int() | 1;
}

/* One try: 0; 1: lost a race; or an errno. The first limit for users gives a quota a new number, and so has its
 * tree counted again. */
static int change_once(struct volume *v, struct inode *dir, const struct limit_change *c)
{
    struct txn t CLEANUP(txn_finish) = {0};
    struct quota_record r = {0};
    bool exists = false;
    int rc = dir->flags & INODE_QUOTA_ROOT ? record_read(v, dir->quota, &r, &exists) : 0;
    if (rc || (exists && r.phase == QUOTA_REMOVED))
        return rc ? rc : 1;
    if (exists)
        txn_same_record(&t, &r);
    const bool begins = !exists || (is_of_users(c->which) && !quota_counts_users(r.number));
    if (begins && exists)
        txn_end_quota(&t, dir);
    if (begins) {
        r.number = draw_number(is_of_users(c->which));
        txn_absent(&t, KEY(key_quota(r.number)));
    }
    r.dir = dir->ino;
    rc = apply(c, &r);
    if (rc == 0 && begins)
        rc = txn_begin_quota(v, &t, dir, &r);
    if (rc == 0 && r.which == 0) {
        r.phase = QUOTA_REMOVED;
        rc = txn_rejoin(v, &t, dir);
    }
    if (rc)
        return rc;
    txn_put_record(&t, &r);
    txn_time64(&t, KEY(key_inode(dir->ino)), INODE_CTIME);
    rc = volume_run(v, &t);
    account_invalidate(v, r.number);
    if (rc == 0 && (r.phase != QUOTA_READY || (begins && exists)))
        quota_wake_walker(v);
    return rc;
}

static int parse_change(const char *name, const struct bytes *value, struct limit_change *c)
{
    if (c->flags & ~(XATTR_CREATE | XATTR_REPLACE))
        return -EINVAL;
    int rc = value ? parse_limit(c->which, *value, &c->value) : 0;
    if (rc)
        log_event(LOG_WARN, "%s was not changed: it must be a whole number up to 2^62%s", name,
                  is_of_bytes(c->which) ? ", with K, M, G, T or P as in 50G" : "");
    return rc;
}

int quota_setxattr(struct volume *v, fs_ino ino, const char *name, const struct bytes *value,
                   int flags, const struct volume_caller *who)
{
    struct limit_change c = {.which = limit_of(name), .removes = !value, .flags = flags};
    if (!capable_on_mount(who, CAP_SYS_ADMIN))
        return -EPERM;
    int rc = parse_change(name, value, &c);
    for (unsigned tries = 0; rc == 0; tries++) {
        struct inode dir;
        rc = inode_get_dir(v, ino, false, &dir);
        if (rc == 0)
            rc = change_once(v, &dir, &c);
        if (rc <= 0)
            return rc;
        rc = volume_backoff(tries);
    }
    return rc;
}

void txn_end_quota(struct txn *t, const struct inode *dir)
{
    if (dir->flags & INODE_QUOTA_ROOT)
        txn_put_record(t, &(struct quota_record){dir->quota, dir->ino, .phase = QUOTA_REMOVED});
}
