/* SPDX-License-Identifier: Apache-2.0 */
#include "fs/schema/schema.h"

#define LOW_BITS    21
#define LOW_MASK    ((UINT64_C(1) << LOW_BITS) - 1)
#define INDEXES     (INO_COUNTERS >> LOW_BITS)
#define LAST_INDEX  (INDEXES - 2)
#define FIRST_INDEX (LAST_INDEX + 1 - INO_PER_MOUNT)
#define WIDE_STEP   2048 /* twice the distance of doubles below 2^63 */
#define MOUNTS_MAX  256  /* in one refill */

/* One to one, and linear in XOR. Unmixed, the two halves of a number would cancel in the hash tables of GLib and
 * Java, which XOR them. */
static uint64_t mix_low(uint64_t high)
{
    return (high ^ high << 1) & LOW_MASK;
}

static fs_ino narrow_number(uint64_t mount, uint64_t index)
{
    return ino_make(0, mount, index << LOW_BITS | (mix_low(mount >> 2) ^ index));
}

static fs_ino first_number(uint64_t mount)
{
    return mount < INO_WIDE_MOUNT ? narrow_number(mount, FIRST_INDEX) : ino_make(0, mount, 0);
}

static fs_ino successor(fs_ino ino)
{
    uint64_t mount = ino_mount(ino), index = (ino >> LOW_BITS) % INDEXES;
    if (mount >= INO_WIDE_MOUNT)
        return ino + WIDE_STEP;
    return index < LAST_INDEX ? narrow_number(mount, index + 1) : first_number(mount + 1);
}

void ino_range_refill(struct ino_range *r, uint64_t first, unsigned mounts)
{
    ASSERT(first + mounts <= INO_MOUNTS);
    *r = (struct ino_range){first_number(first), ino_make(0, first + mounts, 0), r->taken + mounts};
}

fs_ino ino_range_pop(struct ino_range *r, unsigned shard)
{
    ASSERT(!ino_range_is_empty(r));
    fs_ino ino = r->next;
    r->next = successor(ino);
    return ino_make(shard, 0, 0) | ino;
}

unsigned ino_range_next_size(const struct ino_range *r)
{
    return ino_mount(r->end) >= INO_WIDE_MOUNT ? 1 : CLAMP(r->taken, 1, MOUNTS_MAX);
}

/* The mask spares the index, which keeps numbers far apart. In a live number the low bits follow from the others;
 * here they differ from that by `mark`, which is never 0. */
uint64_t ino_in_snapshot(fs_ino ino, uint64_t snapshot)
{
    uint64_t high = ((snapshot + 1) * UINT64_C(0x9e3779b97f4a7c15)) >> 33;
    uint64_t mark = 1 + snapshot % LOW_MASK;
    return ino ^ high << 32 ^ mix_low(high) ^ mark;
}
