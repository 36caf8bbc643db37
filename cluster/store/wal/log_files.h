/* SPDX-License-Identifier: Apache-2.0 */
/* log_files.h - the first step of recovery: which segments there are, and which are in use (format.h). */
#pragma once

#include "cluster/store/wal/reader.h"
#include "cluster/store/wal/replay.h"

/* A file of the log, before and while it is replayed. */
struct found {
    uint64_t seq;
    bool in_use;      /* see format.h */
    bool unsure;      /* its first batch is not whole: one behind it would make it in use */
    bool headed;      /* but has a valid head, with the number `first` */
    bool heads_whole; /* of that batch, only the data of entries is bad */
    bool unreadable;  /* a block of that batch is, or one that was searched for a later batch */
    bool lost;        /* for that reason it is unknown how the file begins */
    bool is_failing;  /* some block of it has given an error, needed or not */
    uint64_t first;
    uint64_t behind;      /* where a second batch would be, at the earliest */
    uint64_t size, holds; /* of another segment's head at its beginning, 0: none */
};

/* The owner sets the first four fields. */
struct log_files {
    struct segment_pool *pool;
    struct replay *replay; /* is told of damage */
    struct errmsg *msg;
    GArray *all;          /* struct found, by seq */
    struct reader reader; /* of the segment that is being read */
    bool torn;            /* the beginning of a batch was found at the end of the log */
};

/* Fills `all`, and sets the pool's next_seq. */
NODISCARD int log_files_find(struct log_files *l);

static inline struct found *log_files_at(const struct log_files *l, guint i)
{
    return &g_array_index(l->all, struct found, i);
}

/* Of those after this number; NULL: there is none. */
const struct found *log_files_next_in_use(const struct log_files *l, uint64_t seq);

NODISCARD int log_files_open(struct log_files *l, uint64_t seq); /* for `reader` */
/* Also the end of everything that was concluded from what was not found: a read may have failed. */
NODISCARD int log_files_close(struct log_files *l);
/* Returns err, and sets the text for a failed read of that segment. */
int log_files_error(struct log_files *l, int err, uint64_t seq);
