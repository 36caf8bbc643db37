/* SPDX-License-Identifier: Apache-2.0 */
/*
 * pending_writes.h - the queued entries that have ranges, and the side writes of one batch.
 *
 * Such an entry is a pending write. It is queued as a SPLIT record without a place, and its pages
 * stay in the entry's buffer. Only when its batch is built is it known whether they can go to a side
 * file. If not, the batch is copied, with the entry whole.
 *
 * A position counts the bytes of all records that were queued since the log was opened.
 */
#pragma once

#include "cluster/store/wal/side_files.h"

/* Each costs a sync of its own. */
#define SIDE_WRITES_MAX 4

struct side_write {
    struct side_file *file;
    uint64_t offset;
    GArray *pages; /* struct iovec, into the entries' buffers */
};

struct pending_writes {
    GArray *all;         /* struct pending_write, in the order of the queue */
    uint64_t page_bytes; /* that the queued records lack */

    /* The batch under way. */
    guint n_batched; /* the first so many of `all` */
    struct side_write writes[SIDE_WRITES_MAX];
    unsigned n_writes;
    struct enc copy;
};

void pending_writes_init(struct pending_writes *q);
void pending_writes_finish(struct pending_writes *q);

/* The entry's record is queued at `position`: a SPLIT record if `split`, else a whole one. */
void pending_writes_add(struct pending_writes *q, uint32_t gid, const struct wal_entry *e,
                        uint64_t position, bool split);
/* The bytes that the records before position `end` lack. */
uint64_t pending_writes_page_bytes(const struct pending_writes *q, uint64_t end);

/* Begins a batch of the `n` bytes of records at `position`, and fills `writes`. With `files` NULL
 * all entries stay whole. */
void pending_writes_plan(struct pending_writes *q, struct side_files *files, const uint8_t *records,
                         size_t n, uint64_t position);
/* Puts the places into these records. Returns those to be written: the same, or a copy that lives
 * until pending_writes_done. *n is their length, before and after. */
uint8_t *pending_writes_fill(struct pending_writes *q, uint8_t *records, size_t *n,
                             uint64_t position);
/* The batch is durable: reports its placements. */
void pending_writes_done(struct pending_writes *q, const struct wal_options *options);
