/* SPDX-License-Identifier: Apache-2.0 */
#include "fs/schema/schema.h"

#include <errno.h>

#define USAGE_KEY      7
#define USER_USAGE_KEY 10
#define RECORD_KEY     8

static size_t record_size(uint32_t quota)
{
    return quota_counts_users(quota) ? QUOTA_RECORD_MAX : 26;
}

struct quota_usage inode_usage(const struct inode *n)
{
    const uint64_t contents = S_ISREG(n->mode) ? quota_bytes(n->size) : 0;
    return (struct quota_usage){contents + inode_xattr_bytes(n), 1};
}

void usage_encode(struct quota_usage u, uint8_t ret[USAGE_SIZE])
{
    put_le64(ret + USAGE_BYTES, u.bytes);
    put_le64(ret + USAGE_FILES, u.files);
}

struct quota_usage usage_decode(struct bytes value)
{
    if (value.n < USAGE_SIZE)
        return (struct quota_usage){0};
    uint64_t bytes = get_le64(value.p + USAGE_BYTES), files = get_le64(value.p + USAGE_FILES);
    return (struct quota_usage){bytes > INT64_MAX ? 0 : bytes, files > INT64_MAX ? 0 : files};
}

size_t quota_record_encode(const struct quota_record *r, uint8_t ret[QUOTA_RECORD_MAX])
{
    put_le64(ret, r->dir);
    put_le64(ret + 8, r->limit[LIMIT_BYTES]);
    put_le64(ret + 16, r->limit[LIMIT_FILES]);
    ret[24] = r->which;
    ret[25] = (uint8_t)r->phase;
    put_le64(ret + 26, r->limit[LIMIT_USER_BYTES]);
    put_le64(ret + 34, r->limit[LIMIT_USER_FILES]);
    return record_size(r->number);
}

int quota_record_decode(struct bytes key, struct bytes value, struct quota_record *ret)
{
    if (key.n != RECORD_KEY || key.p[2] != 'V' || key.p[3] != 'Q' ||
        value.n < record_size(get_be32(key.p + 4)) || value.p[25] > QUOTA_REPAIRING)
        return -EIO;
    *ret = (struct quota_record){
        .number = get_be32(key.p + 4),
        .dir = get_le64(value.p),
        .limit = {get_le64(value.p + 8), get_le64(value.p + 16)},
        .which = value.p[24],
        .phase = value.p[25],
    };
    if (quota_counts_users(ret->number)) {
        ret->limit[LIMIT_USER_BYTES] = get_le64(value.p + 26);
        ret->limit[LIMIT_USER_FILES] = get_le64(value.p + 34);
    }
    return 0;
}

static struct key key_of_tag(unsigned shard, uint8_t tag)
{
    return (struct key){3, {(uint8_t)(shard >> 8), (uint8_t)shard, tag}};
}

static struct key key_of_volume(uint8_t what)
{
    return (struct key){4, {0, 0, 'V', what}};
}

static struct key with_number(struct key k, uint32_t quota)
{
    put_be32(k.p + k.n, quota);
    k.n = (uint16_t)(k.n + 4);
    return k;
}

struct key key_usage(unsigned shard, usage_id id)
{
    struct key k = with_number(key_of_tag(shard, 'Q'), usage_quota(id));
    if (!usage_is_of_user(id))
        return k;
    k.n--;
    return with_number(k, usage_uid(id));
}

struct key key_quota(uint32_t quota)
{
    return with_number(key_of_volume('Q'), quota);
}

struct key key_walker(void)
{
    return key_of_volume('c');
}

struct key key_recount(void)
{
    return key_of_volume('u');
}

void range_usage(unsigned shard, struct key *ret_lo, struct key *ret_hi)
{
    *ret_lo = key_of_tag(shard, 'Q');
    *ret_hi = key_of_tag(shard, 'Q' + 1);
}

void range_usage_of(unsigned shard, uint32_t quota, struct key *ret_lo, struct key *ret_hi)
{
    *ret_lo = key_usage(shard, quota);
    *ret_hi = with_number(key_usage(shard, quota | 0xff), UINT32_MAX);
}

void range_quotas(struct key *ret_lo, struct key *ret_hi)
{
    *ret_lo = key_of_volume('Q');
    *ret_hi = key_of_volume('Q' + 1);
}

void range_inodes(unsigned shard, struct key *ret_lo, struct key *ret_hi)
{
    *ret_lo = key_of_tag(shard, 'I');
    *ret_hi = key_of_tag(shard, 'I' + 1);
}

bool key_is_usage(struct bytes key)
{
    return (key.n == USAGE_KEY || key.n == USER_USAGE_KEY) && key.p[2] == 'Q';
}

usage_id key_usage_id(struct bytes key)
{
    uint32_t quota = get_be32(key.p + 3);
    return key.n == USAGE_KEY ? quota : usage_of_user(quota & ~0xffU, get_be32(key.p + 6));
}
