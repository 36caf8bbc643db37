/* SPDX-License-Identifier: Apache-2.0 */
/* wal_private.h - what wal.c, wal_submit.c and wal_space.c share. */
#pragma once

#include "cluster/store/wal/archive.h"
#include "cluster/store/wal/pending_writes.h"

struct wal {
    struct segment_pool pool;
    struct archive *archive;
    bool retire_later;         /* the archive could not take the oldest segment yet */
    struct wal_states queued;  /* as of the end of the queue: what the next record must follow */
    struct wal_states written; /* as of the last batch built: what a new segment begins with */
    uint64_t number;           /* of the next batch */
    uint64_t count;            /* wal_count */
    uint32_t version;          /* of the format, for the next segment */
    int failed;                /* 0, or what every submit answers from now on */
    bool full;                 /* the last allocation failed for lack of space */

    struct enc queue;   /* records added since the last submit */
    bool joining;       /* between wal_join and wal_joined, */
    size_t join_at;     /* which began here in the queue */
    struct enc sealed;  /* records of the submit under way, or of one that met a full disk */
    size_t sealed_done; /* bytes of it that are durable */
    uint64_t position;  /* (pending_writes.h) of the first record that is not durable */

    bool busy;
    size_t batch_bytes; /* of sealed, in the batch that is being synced */
    unsigned syncs;     /* of its files, that have not ended */
    GArray *cuts;       /* struct segment_mark: up to where this batch left a group's entries */
    wal_done_fn *done;
    void *done_arg;
    struct enc groups; /* scratch: the GROUP records of a batch */

    struct wal_options options;
    bool use_side, restates; /* as the owner said last */
    struct pending_writes pending;
    struct side_files sides;
    struct background_jobs jobs;
};

/* The records that are sealed and not durable. */
static inline struct bytes wal_sealed_rest(const struct wal *w)
{
    return w->sealed.n > 0 ? bytes_of(w->sealed.p + w->sealed_done, w->sealed.n - w->sealed_done)
                           : BYTES_NONE;
}

static inline size_t wal_group_records_bytes(const struct wal *w)
{
    return w->written.n * record_bytes(sizeof(struct wal_group_data));
}

/* --- wal_space.c --- */

/* Makes a segment ready. On a full disk the archive gives up its space for that. */
NODISCARD int wal_make_ready(struct wal *w, uint64_t bytes);
/* Begins a segment that holds `bytes`. -ERR_NO_SPACE leaves the log usable. */
NODISCARD int wal_roll(struct wal *w, uint64_t bytes);
/* After a submit: frees the oldest segment, if nobody needs it. */
void wal_free_segment(struct wal *w);
/* Makes, closes and frees the side files that are due. */
void wal_tend_sides(struct wal *w);
