/* SPDX-License-Identifier: Apache-2.0 */
/*
 * quota_rows.h - the keys and values of directory quotas. Pure. schema.h includes it.
 *
 *   key                    value
 *   shard 'Q' quota32      le64 bytes, le64 files: of this shard's inodes with that number; absent: none
 *   shard 'Q' quota24 uid32  the same of one owner's inodes, if the quota counts users
 *   0     'V' 'Q' quota32  le64 directory, le64 limit of bytes, le64 limit of files, u8 which, u8 state;
 *                          if it counts users, also le64 bytes and le64 files for each user
 *   0     'V' 'c'          present while trees are to be walked; le64: the session that does it, or 0
 *   0     'V' 'u'          present after a salvage or rescue, until the usage has been counted again
 *
 * A usage key is shorter than the unit of promises and delegations, so no mount ever owns one.
 */
#pragma once

#define QUOTA_UNIT KIB(4) /* sizes are rounded up to it */

/* The number says whether a quota also counts by owner, so a transaction needs only the inode. Such numbers end
 * with a zero byte; all others are odd. */
static inline bool quota_counts_users(uint32_t quota)
{
    return quota != 0 && (quota & 0xff) == 0;
}

/* What a usage row counts: a quota's number, or the result of usage_of_user. */
typedef uint64_t usage_id;
/* The quota's number itself if it does not count users. */
static inline usage_id usage_of_user(uint32_t quota, uint32_t uid)
{
    return quota_counts_users(quota) ? (uint64_t)~uid << 32 | quota : quota;
}
static inline uint32_t usage_quota(usage_id id)
{
    return (uint32_t)id;
}
static inline bool usage_is_of_user(usage_id id)
{
    return id != usage_quota(id);
}
static inline uint32_t usage_uid(usage_id id)
{
    return ~(uint32_t)(id >> 32);
}

struct quota_usage {
    uint64_t bytes, files;
};
enum usage_offset { USAGE_BYTES = 0, USAGE_FILES = 8, USAGE_SIZE = 16 };

static inline uint64_t quota_bytes(uint64_t size)
{
    return (size + QUOTA_UNIT - 1) / QUOTA_UNIT * QUOTA_UNIT;
}

#define INODE_XATTR_BYTES_MAX (UINT32_MAX - 1)
/* What the names and values of its extended attributes count. */
static inline uint64_t inode_xattr_bytes(const struct inode *n)
{
    return n->xattrs ? n->xattrs - 1 : 0;
}

struct quota_usage inode_usage(const struct inode *n);
void usage_encode(struct quota_usage u, uint8_t ret[USAGE_SIZE]);
/* An absent or malformed row is no usage, and so is a count that damage has made negative. */
struct quota_usage usage_decode(struct bytes value);

enum quota_limit { LIMIT_BYTES, LIMIT_FILES, LIMIT_USER_BYTES, LIMIT_USER_FILES, QUOTA_LIMITS };

enum quota_phase {
    QUOTA_READY,
    QUOTA_COUNTING,  /* not all of its tree has its number yet */
    QUOTA_REMOVED,   /* it has no limits, but some of its tree may still have its number */
    QUOTA_REPAIRING, /* as COUNTING, and the flags of its directories cannot be trusted */
};

struct quota_record {
    uint32_t number; /* from the key */
    fs_ino dir;
    uint64_t limit[QUOTA_LIMITS]; /* 0: none */
    uint8_t which;                /* a bit for each limit that was set, even to 0 */
    enum quota_phase phase;
};
#define QUOTA_RECORD_MAX 42
/* Returns its size. */
size_t quota_record_encode(const struct quota_record *r, uint8_t ret[QUOTA_RECORD_MAX]);
/* -EIO: it is not such a key or value. */
NODISCARD int quota_record_decode(struct bytes key, struct bytes value, struct quota_record *ret);

struct key key_usage(unsigned shard, usage_id id);
struct key key_quota(uint32_t quota);
struct key key_walker(void);
struct key key_recount(void);
void range_usage(unsigned shard, struct key *ret_lo, struct key *ret_hi);
/* Has all rows of this quota, and may have those of others. */
void range_usage_of(unsigned shard, uint32_t quota, struct key *ret_lo, struct key *ret_hi);
void range_quotas(struct key *ret_lo, struct key *ret_hi);
void range_inodes(unsigned shard, struct key *ret_lo, struct key *ret_hi);
bool key_is_usage(struct bytes key);
usage_id key_usage_id(struct bytes key); /* of a key for which that is true */
