/* SPDX-License-Identifier: Apache-2.0 */
/*
 * ring.h - the records that one node has received, in a directory of bounded size. Blocks; one thread.
 *
 * The directory holds *segments*, named by rising numbers of 16 hex digits. A segment is a sequence of frames of
 * the message REMOVED_ENTRY (base/msg.h), which have checksums. Nothing is synced. No segment is written to after
 * a restart, an error or a day, so damage costs at most the rest of one segment.
 *
 * No error reaches the caller: records that cannot be stored are counted. Times are in nanoseconds since 1970.
 */
#pragma once

#include "cluster/activity/report.h"

#define RING_BYTES         MIB(64)
#define RING_SEGMENT_BYTES KIB(256)
/* The ring leaves so much of the disk to the log, which needs it to free space (node/replica/space.h). */
#define RING_FREE_MIN MIB(128)

struct ring;

/* The directory is created with the first entry. */
struct ring *ring_create(const char *dir, uint64_t max_bytes, uint64_t free_min);
void ring_destroy(struct ring *r);

/* Appends a valid entry, and removes the oldest segments if that needs their space. */
void ring_append(struct ring *r, const struct msg_removed_entry *e);
/* Removes the segments that were last written before this time. */
void ring_expire(struct ring *r, uint64_t before);

typedef void ring_entry_fn(void *ctx, const struct msg_removed_entry *e);
struct ring_state {
    bool full;        /* its size limits how far back it reaches */
    uint32_t damaged; /* segments that could not be read to their end */
    uint64_t dropped; /* records since the last entry */
};
/* Calls `each` with all entries, oldest first. */
struct ring_state ring_read(struct ring *r, ring_entry_fn *each, void *ctx);
/* The same for the contents of one segment. False: it has stopped at damage. */
bool ring_parse_segment(struct bytes in, ring_entry_fn *each, void *ctx);
