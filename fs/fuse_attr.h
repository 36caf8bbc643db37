/* SPDX-License-Identifier: Apache-2.0 */
/* fuse_attr.h - converts attributes and times between the volume and FUSE, for mounts and nodes. Pure. */
#pragma once

#include <linux/fuse.h>
#include "fs/volume.h"

#define FUSE_SECOND_NS 1000000000

/* Nanoseconds are signed in meaning: files may be older than 1970. */
static inline void fuse_time_split(uint64_t ns, uint64_t *ret_sec, uint32_t *ret_nsec)
{
    const int64_t sec = (int64_t)ns / FUSE_SECOND_NS, nsec = (int64_t)ns % FUSE_SECOND_NS;

    *ret_sec = (uint64_t)(nsec < 0 ? sec - 1 : sec);
    *ret_nsec = (uint32_t)(nsec < 0 ? nsec + FUSE_SECOND_NS : nsec);
}

/* Clamps to the range that can be stored, 1677 to 2262, as other file systems do. */
static inline uint64_t fuse_time_join(uint64_t sec, uint32_t nsec)
{
    const int64_t most = INT64_MAX / FUSE_SECOND_NS - 1, s = (int64_t)sec;

    if (s > most || s < -most)
        return (uint64_t)((s > 0 ? most : -most) * FUSE_SECOND_NS);
    return (uint64_t)(s * FUSE_SECOND_NS + MIN(nsec, FUSE_SECOND_NS - 1));
}

static inline struct fuse_attr fuse_attr_of(const struct volume_attr *a)
{
    struct fuse_attr f = {.ino = a->ino,
                          .size = a->size,
                          .blocks = a->blocks,
                          .mode = a->mode,
                          .nlink = a->nlink,
                          .uid = a->uid,
                          .gid = a->gid,
                          .rdev = a->rdev,
                          .blksize = FS_BLOCK};

    fuse_time_split(a->atime_ns, &f.atime, &f.atimensec);
    fuse_time_split(a->mtime_ns, &f.mtime, &f.mtimensec);
    fuse_time_split(a->ctime_ns, &f.ctime, &f.ctimensec);
    return f;
}

/* The arguments for volume_setattr: returns `which`. The mode keeps its file type. */
static inline unsigned fuse_setattr_decode(const struct fuse_setattr_in *in,
                                           struct volume_attr *ret)
{
    static const struct {
        uint32_t fuse;
        unsigned volume;
    } fields[] = {{FATTR_MODE, VOLUME_MODE},   {FATTR_UID, VOLUME_UID},
                  {FATTR_GID, VOLUME_GID},     {FATTR_SIZE, VOLUME_SIZE},
                  {FATTR_ATIME, VOLUME_ATIME}, {FATTR_MTIME, VOLUME_MTIME}};
    unsigned which = 0;

    *ret = (struct volume_attr){.mode = in->mode,
                                .uid = in->uid,
                                .gid = in->gid,
                                .size = in->size,
                                .atime_ns = fuse_time_join(in->atime, in->atimensec),
                                .mtime_ns = fuse_time_join(in->mtime, in->mtimensec)};
    for (size_t i = 0; i < ARRAY_LEN(fields); i++)
        which |= in->valid & fields[i].fuse ? fields[i].volume : 0;
    if (in->valid & FATTR_ATIME_NOW)
        which = (which & ~(unsigned)VOLUME_ATIME) | VOLUME_ATIME_NOW;
    if (in->valid & FATTR_MTIME_NOW)
        which = (which & ~(unsigned)VOLUME_MTIME) | VOLUME_MTIME_NOW;
    return which;
}
