/* SPDX-License-Identifier: Apache-2.0 */
/*
 * ino_range.h - which numbers new inodes get. Pure. schema.h includes it.
 *
 * Archivers recognise hard links by inode number, and keep that in a double, in 32 bits or in a signed integer.
 * Two files that get one number there come out with the same contents. So new numbers lie far apart, are below
 * 2^63, and differ in their low 32 bits alone. For that, a mount number M stands for only INO_PER_MOUNT of its
 * counters, and a mount takes further mount numbers as it needs them:
 *
 *   bits 53-62  shard
 *   bits 30-52  M
 *   bits 21-29  index, 11 to 510. Earlier releases count from 1 in steps of 1, and stay below that
 *   bits  0-20  the 21 bits of M that lie above bit 31, mixed one to one with the index
 *
 * That gives 3.1 billion numbers. 32 bits cannot hold many more, so each mount number from INO_WIDE_MOUNT on
 * stands for 2^19 numbers, which are distinct only in a double and in a signed integer.
 */
#pragma once

#include "fs/schema/schema.h"

#define INO_PER_MOUNT  500
#define INO_WIDE_MOUNT (INO_MOUNTS / 4 * 3)

/* Unused numbers of consecutive mount numbers, with shard 0. They ascend, and end - 1 is none of them. Begins as zeros. */
struct ino_range {
    fs_ino next, end;
    unsigned taken; /* mount numbers, in all refills */
};

/* Replaces its numbers by those of `mounts` mount numbers from `first` on. Their sum is at most INO_MOUNTS. */
void ino_range_refill(struct ino_range *r, uint64_t first, unsigned mounts);

static inline bool ino_range_is_empty(const struct ino_range *r)
{
    return r->next >= r->end;
}

/* Removes the next number from a range that is not empty, and returns it in this shard. */
fs_ino ino_range_pop(struct ino_range *r, unsigned shard);

/* Mount numbers for the next refill: as many as before in all, so a busy mount asks seldom and wastes half at most. */
unsigned ino_range_next_size(const struct ino_range *r);

/* What stat(2) shows in a snapshot: the same on all mounts, and one to one within the snapshot. Numbers from
 * ranges stay as distinct as they are, and equal none of them in the live tree or in the next 2 million snapshots.
 * For the numbers of earlier releases that is only very likely. */
uint64_t ino_in_snapshot(fs_ino ino, uint64_t snapshot);
