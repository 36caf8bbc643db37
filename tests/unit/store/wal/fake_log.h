/* SPDX-License-Identifier: Apache-2.0 */
/*
 * fake_log.h - a log on a fake disk, beside the model of what it should hold (wal_model.h).
 *
 * log_init makes and opens one; log_finish ends it, open or closed. Where a test expects a failure
 * it looks at what log_open or log_submit gives; all else fails the test.
 */
#pragma once

#include "tests/lib/t.h"
#include "tests/unit/store/fake_disk.h"
#include "tests/unit/store/wal/wal_model.h"

#define LOG_DIR         "/node/wal"
#define SEGMENT_BYTES   KIB(64)
#define SIDE_FILE_BYTES KIB(32)

struct log {
    struct fake_disk disk;
    struct model model;
    struct wal *w; /* NULL: closed */
    struct wal_recovery rec;
    struct errmsg msg; /* of the last log_open that failed */
    struct rng ids;
    GArray *placed; /* struct wal_placement: all that were reported */
};

void log_init(struct log *l);
void log_finish(struct log *l);
int log_open(struct log *l);
void log_close(struct log *l);
void log_restart(struct log *l); /* power goes; what was synced is left */

int log_submit(struct log *l);
void log_begin(struct log *l, int *ret); /* on a deferred disk; *ret is 1 until it has ended */
/* n entries, in the model too, submitted. */
void log_append(struct log *l, uint32_t gid, unsigned n);
/* Appends until the log is larger by so many segments. */
void log_fill_segments(struct log *l, uint32_t gid, unsigned segments);

/* What was recovered is what the model holds, undamaged. */
void log_is_as_modelled(struct log *l);
const struct wal_group *log_found(struct log *l, uint32_t gid); /* as recovered */

/* The file's bytes, to be changed at will; NULL: there is none. */
GByteArray *log_segment(struct log *l, uint64_t seq);
/* Where a batch stands in a segment. */
uint64_t log_batch_at(struct log *l, uint64_t seq, uint64_t number);

/* Switches side files on, and appends entries until the group's next one would go to one. */
void log_use_sides(struct log *l, uint32_t gid);
/* One entry with ranges, submitted. */
struct wal_placement log_append_paged(struct log *l, uint32_t gid);
struct wal_placement log_last_placed(const struct log *l);
/* Ten seconds pass without a large entry. */
void log_idle(struct log *l);
/* A batch that changes nothing. */
void log_empty_batch(struct log *l);
/* All entries of the group, submitted. */
void log_flush(struct log *l, uint32_t gid);
/* As log_segment. */
GByteArray *log_side(struct log *l, uint64_t file, bool archived);
