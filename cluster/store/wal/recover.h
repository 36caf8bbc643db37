/* SPDX-License-Identifier: Apache-2.0 */
/*
 * recover.h - reads the log back: the algorithm of format.h.
 *
 * Changes nothing on the disk. The pool gets the segments in use as closed, with their marks, and
 * next_seq; the numbers of the files not in use are returned.
 */
#pragma once

#include "cluster/store/wal/log_index.h"
#include "cluster/store/wal/record.h"
#include "cluster/store/wal/segment.h"
#include "cluster/store/wal/wal.h"

/* Where writing goes on. */
struct recovered {
    struct wal_states states; /* as of the end of the batch before `number` */
    uint64_t number;          /* of the next batch */
    uint64_t last_number;     /* of the last batch found; 0: none */
    uint32_t version;         /* of the format, for the next segment */
    struct enc again;         /* records of the last batch found, to be written again */
    GArray *unused;           /* uint64_t seq of files that hold nothing */
    struct log_index index;   /* of the segments in use */
    bool skipped;             /* unreadable batches, so the index is wrong */
};
void recovered_finish(struct recovered *r);

/* The last two are for salvage.h. */
enum recover_mode {
    RECOVER_EXACT,
    RECOVER_BEFORE_DAMAGE, /* a group that lacks entries keeps those before them */
    RECOVER_AFTER_DAMAGE,  /* damaged batches are skipped like unreadable ones, and that never fails */
};

/* `o` (inspect.h) is told what is seen; NULL: nobody looks on. */
struct wal_observer;
NODISCARD int wal_recover(struct segment_pool *pool, const struct wal_observer *o,
                          enum recover_mode mode, struct wal_recovery *ret, struct recovered *ret_writer,
                          struct errmsg *msg);
