/* SPDX-License-Identifier: Apache-2.0 */
/*
 * reader.h - one segment as recovery looks at it: read in pieces, as far as somebody asks.
 *
 * Most of a segment is often not in use, so nothing is read that nobody needs. A failed read
 * sticks: from then on there are no batches, and reader_err tells; whoever acts on what was not
 * found asks for it first. Bytes stay at their place until reader_finish.
 *
 * There is one exception: a block that gives an I/O error may hold nothing that is still needed. Among
 * the records of a batch it reads as zeroes, so before a caller gives up anything because of a bad
 * checksum, it asks reader_unreadable. In the place of a head it holds no batch and counts in `n_blind`,
 * so a caller that concludes anything from a batch that was not found compares that count.
 */
#pragma once

#include "cluster/store/wal/record.h"
#include "cluster/store/wal/segment.h"

struct reader {
    uint64_t seq, size; /* size: whole blocks */
    struct disk_file *file;
    uint8_t *p;
    uint64_t loaded;
    uint8_t *window; /* a part that was looked at, but not loaded; NULL: none yet */
    uint64_t window_at, window_bytes;
    GArray *unreadable; /* uint64_t: offsets of loaded blocks that gave an I/O error; or NULL */
    unsigned n_blind;   /* looks for a head that met such a block */
    int err;
};

NODISCARD int reader_init(struct reader *r, struct disk *disk, const char *dir, uint64_t seq);
void reader_finish(struct reader *r); /* also of a zeroed one */

/* The block at `at`; empty after an error, or if it is unreadable. */
struct bytes reader_block(struct reader *r, uint64_t at);
/* The batch head at `at`. */
enum batch_verdict reader_head(struct reader *r, uint64_t at, struct batch *ret);
/* The next valid one of this segment at or after `at`, with a number of at least `number`. */
bool reader_find(struct reader *r, uint64_t at, uint64_t number, struct batch *ret);
/* The records of a batch with a valid head; empty after an error. */
struct bytes reader_records(struct reader *r, const struct batch *b);
/* Is the batch valid (format.h)? */
bool reader_whole(struct reader *r, const struct batch *b);
/* Is it valid, except perhaps for the data of entries? */
bool reader_heads_whole(struct reader *r, const struct batch *b);
/* Does a part of these bytes, which reader_records has given, stand for an unreadable block? */
bool reader_unreadable(const struct reader *r, struct bytes part);
/* What stands at `at` in place of the batch expected there, in words. */
const char *reader_gap_reason(struct reader *r, uint64_t at);
