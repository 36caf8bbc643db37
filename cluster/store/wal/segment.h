/* SPDX-License-Identifier: Apache-2.0 */
/*
 * segment.h - the files of the log: names, heads of batches, and the pool of segments.
 *
 *             make / recycle            begin                rollover             needed by nobody
 *   (disk) ---------------> ready[] -------------> current ------------> closed[] ----------------+
 *             allocated, named with a seq of its own                                              |
 *                  ^------------------------------------------------------------------------------+
 *
 * On its way back a segment may spend a while in the archive (archive.h).
 *
 * A segment is made ready one rollover before it is needed, so that a full disk is met early and
 * the rollover itself costs no directory operation. Closed segments are freed oldest first, each
 * rename or removal synced before the next, so that what a crash leaves is always a row without a
 * hole. One of those that became free is kept back as the spare: what frees segments has to be
 * written, too, and the next start needs one to begin with, however full the disk is.
 *
 * Zeroes are written ahead of small batches, up to ZERO_AHEAD at a time and in the same write: the
 * first sync into allocated but never written blocks costs a commit of the file system's journal,
 * one into written ones does not (measured, README.md). For a large batch such a commit is cheaper
 * than to write its blocks twice.
 */
#pragma once

#include "cluster/base/disk.h"
#include "cluster/base/err.h"
#include "cluster/store/wal/record.h"

/* Segments kept ready, and as the spare; more that become free are removed. */
#define SEGMENTS_READY_MAX 3
#define ZERO_AHEAD         MIB(1)
#define SMALL_BATCH        KIB(64)

/* The highest entry of a group in a segment. */
struct segment_mark {
    uint32_t gid;
    uint64_t index;
};

/* The entries of a segment that have pages in one side file. */
struct segment_side {
    uint64_t file;
    uint32_t gid;
    uint64_t first, last; /* the lowest and the highest of them */
    uint64_t kept;        /* none above it is left, after truncations and resets */
    uint64_t bytes;       /* of their pages */
};

struct segment {
    uint64_t seq, size;
    uint64_t first_number;  /* of its first batch; 0: not known */
    uint32_t version;       /* of the format, while it is current */
    bool archived;          /* its file has WAL_ARCHIVE_SUFFIX */
    bool unreadable;        /* a block of it is, so the file is not used again */
    uint64_t used;          /* end of the last batch */
    uint64_t written;       /* [0, written) had bytes on the disk before */
    uint64_t large;         /* end of the last batch that was not small */
    struct disk_file *file; /* open while ready or current */
    GArray *marks;          /* struct segment_mark */
    GArray *sides;          /* struct segment_side */
    uint64_t side_bytes;    /* of all of them */
};

struct segment *segment_create(uint64_t seq);
void segment_destroy(struct segment *s); /* closes the file */
void segment_mark(struct segment *s, const struct record *entry);
void segment_add_side(struct segment *s, const struct segment_side *side);
void segment_cut(struct segment *s, uint32_t gid, uint64_t last); /* none above it is left */

/* "dir/<seq>.seg", to be freed with g_free. */
char *segment_path(const char *dir, uint64_t seq);
/* The seq in a file's name, 0 if it is not a segment's. */
uint64_t segment_parse_name(const char *name);
/* The same two for an archived one. */
char *segment_archived_path(const char *dir, uint64_t seq);
uint64_t segment_parse_archived_name(const char *name);

struct segment_pool {
    struct disk *disk;
    char *dir;
    uint64_t segment_bytes;
    uint64_t next_seq;
    struct segment *current; /* NULL until the first batch */
    GQueue closed, ready;    /* struct segment *, oldest first */
    struct segment *spare;   /* allocated, for a log that has no room left; NULL: none */
};

void segment_pool_init(struct segment_pool *p, struct disk *disk, const char *dir,
                       uint64_t segment_bytes);
void segment_pool_finish(struct segment_pool *p);

/* Allocates one more ready segment of at least `bytes`. -ERR_NO_SPACE leaves everything as it was;
 * other errors: the log must stop. */
NODISCARD int segment_pool_make(struct segment_pool *p, uint64_t bytes);
/* Gives the file of a segment that nobody needs its next life, or removes it if enough are ready.
 * Takes s, which is in no list any more. One that is not needed as ready becomes the spare. */
NODISCARD int segment_pool_recycle(struct segment_pool *p, struct segment *s);
/* Gives a segment that was the oldest closed one its archived name. Errors: the log must stop. */
NODISCARD int segment_pool_archive(struct segment_pool *p, struct segment *s);
/* Takes an archived segment and removes its file. If that fails, the next start tries again. */
void segment_pool_discard(struct segment_pool *p, struct segment *s);
/* Makes the spare, which must be there, a ready one. */
NODISCARD int segment_pool_use_spare(struct segment_pool *p);
/* Closes current and begins the first ready one, which must hold `bytes`; makes or enlarges one if
 * need be. Errors as segment_pool_make's; then current stays as it was. */
NODISCARD int segment_pool_roll(struct segment_pool *p, uint64_t bytes);

/* --- batch heads ------------------------------------------------------------------------------ */

struct batch {
    uint64_t seq, number, offset;
    uint32_t version, flags, bytes, records;
};

void batch_encode(const struct batch *b, struct wal_batch_head *ret);
/* Block-aligned length on disk. */
uint64_t batch_length(uint64_t bytes);

enum batch_verdict {
    BATCH_OK,
    BATCH_NONE,  /* not a valid head */
    BATCH_OTHER, /* a valid head, but of segment ret->seq */
    BATCH_NEWER, /* of the later format ret->version */
};
/* p: the 64 bytes at `offset` of segment seq, which is `size` long. */
enum batch_verdict batch_decode(const uint8_t *p, uint64_t seq, uint64_t offset, uint64_t size,
                                struct batch *ret);
