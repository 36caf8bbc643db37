/* SPDX-License-Identifier: Apache-2.0 */
#include "fs/statx.h"

#include <sys/sysmacros.h>

static_assert(sizeof(struct statx_reply) == 288, "the size of struct fuse_statx_out");

static struct statx_timestamp timestamp(uint64_t sec, uint64_t nsec)
{
    return (struct statx_timestamp){.tv_sec = (int64_t)sec, .tv_nsec = (uint32_t)nsec};
}

struct statx_reply statx_reply_of(const struct fuse_attr_out *attr, uint64_t birth_ns)
{
    const struct fuse_attr *a = &attr->attr;

    return (struct statx_reply){
        .attr_valid = attr->attr_valid,
        .attr_valid_nsec = attr->attr_valid_nsec,
        .stat = {.stx_mask = STATX_BASIC_STATS | (birth_ns ? STATX_BTIME : 0),
                 .stx_blksize = a->blksize,
                 .stx_nlink = a->nlink,
                 .stx_uid = a->uid,
                 .stx_gid = a->gid,
                 .stx_mode = (uint16_t)a->mode,
                 .stx_ino = a->ino,
                 .stx_size = a->size,
                 .stx_blocks = a->blocks,
                 .stx_atime = timestamp(a->atime, a->atimensec),
                 .stx_btime = timestamp(birth_ns / 1000000000, birth_ns % 1000000000),
                 .stx_ctime = timestamp(a->ctime, a->ctimensec),
                 .stx_mtime = timestamp(a->mtime, a->mtimensec),
                 .stx_rdev_major = major(a->rdev),
                 .stx_rdev_minor = minor(a->rdev)},
    };
}
