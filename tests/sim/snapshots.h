/* SPDX-License-Identifier: Apache-2.0 */
/*
 * snapshots.h - runs in which users' snapshots are taken, read and removed (SIM_SEED_SNAPSHOTS).
 *
 *   snapshots.c         the profile; the administrator who takes, lists and removes; the end of a run
 *   snapshot_reader.c   reads each snapshot once into an image, then again and again in other ways
 *   snapshot_blocks.c   clients that write large values and clone them, and their model
 *   check_snapshots.c   what an image must contain; the audit of the stores
 */
#pragma once

#include "cluster/base/proto/snapshot.h"
#include "tests/sim/caller.h"
#include "tests/sim/wide.h"

#define BLOCK_WRITERS 2
#define BLOCK_SHARDS  3 /* the first of the watched shards */
#define BLOCK_FILES   2 /* of each writer in each of them */
#define FILE_BLOCKS   3
#define BLOCKS        (BLOCK_SHARDS * BLOCK_FILES * FILE_BLOCKS)

/* All rows of a shard in a snapshot, as they were first read. */
struct shard_image {
    uint64_t counter;
    GArray *rows; /* struct kv_pair, in key order */
};

struct sim_snapshot {
    uint64_t number; /* 0: it has not been taken (yet) */
    uint64_t asked_at, answered_at;
    bool removing;       /* its removal was requested, so reads may fail */
    uint64_t removed_at; /* 0: that is not answered yet */
    bool gone;           /* a read has failed */

    /* What had happened when it was requested, and what had begun when it was answered. */
    struct errand *bank;
    uint64_t lists;
    unsigned first_state[BLOCK_WRITERS], last_state[BLOCK_WRITERS];

    struct arena memory;
    struct shard_image images[PLACES]; /* by watched shard */
    bool complete;                     /* all of them are read */
    bool verified;                     /* and were read again at the end */
};

/* One transaction at a time, so its blocks go through a known sequence of states. */
struct block_writer {
    struct caller caller;
    struct sim_snapshots *all;
    unsigned id;
    GPtrArray *states; /* struct block_state; the last one may be in flight */
    unsigned acked;    /* the index of the newest that is known to be stored */
    unsigned reads;    /* the block that the call reads */
    struct call *call;
    const struct sim_snapshot *source; /* from which the call clones; NULL: none */
    uint64_t think, next_at;
    bool fills; /* it also writes so many small keys that a sweep takes several steps */
    unsigned fillers_written;
    bool ended;
};

struct snapshot_reader {
    struct caller caller;
    /* A pass over all watched shards: the first of a snapshot, or the last. */
    struct sim_snapshot *passing; /* NULL: none */
    unsigned place;
    struct call *page;
    /* A single read of a complete snapshot. */
    struct call *probe;
    struct sim_snapshot *probed, *older; /* older: of a KV_SCAN_CHANGED */
    unsigned probed_place;
    uint64_t probe_at;
};

enum snapshots_phase {
    SNAPSHOTS_RUNNING, /* until one has been taken after the faults */
    SNAPSHOTS_RESTING,
    SNAPSHOTS_VERIFYING, /* those that are left are read again */
    SNAPSHOTS_REMOVING,  /* and then removed */
};

struct sim_snapshots {
    struct sim *sim;
    struct rng rng;
    enum snapshots_phase phase;
    GPtrArray *all; /* struct sim_snapshot, in the order of the requests */
    unsigned n_watched;

    struct caller admin;
    unsigned keep;             /* it removes one whenever there are more */
    struct call *take, *other; /* other: a listing or a removal */
    bool take_is_last;
    uint64_t removes; /* the number in `other`; 0: it lists */
    uint64_t stray;   /* a listed number that no answer has named; 0: none */
    uint64_t take_at, other_at;
    uint64_t delayed_until; /* a request for marks is late, so the block writers do not pause */

    struct snapshot_reader reader;
    struct block_writer writers[BLOCK_WRITERS];
};

static inline struct sim_snapshot *snapshot_at(const struct sim_snapshots *all, unsigned i)
{
    return g_ptr_array_index(all->all, i);
}

static inline const struct kv_pair *image_row(const struct shard_image *image, unsigned i)
{
    return &g_array_index(image->rows, struct kv_pair, i);
}

static inline bool snapshots_chance(struct sim_snapshots *all, unsigned one_in)
{
    return rng_below(&all->rng, one_in) == 0;
}

/* --- snapshots.c --- */

/* The shards of the accounts and lists, or of the mounts' inodes; place < n_watched. */
unsigned snapshots_shard(const struct sim_snapshots *all, unsigned place);
/* A complete one that can probably still be read; NULL: there is none. */
struct sim_snapshot *snapshots_draw_readable(struct sim_snapshots *all);

/* --- snapshot_reader.c --- */

void snapshot_reader_init(struct sim_snapshots *all);
bool snapshot_reader_idle(const struct sim_snapshots *all);
const struct kv_pair *image_find(const struct shard_image *image, struct bytes key); /* or NULL */

/* --- snapshot_blocks.c --- */

void block_writer_init(struct sim_snapshots *all, unsigned id);
void block_writer_finish(struct block_writer *w);
void block_writer_check_snapshot(const struct block_writer *w, const struct sim_snapshot *snapshot);
void block_writer_check_end(const struct block_writer *w);

/* --- check_snapshots.c --- */

void check_snapshot(struct sim_snapshots *all, const struct sim_snapshot *snapshot); /* complete */
/* Each shard has the marks of the listed snapshots and no others, and is swept. Else *ret says why not. */
bool check_snapshots_settled(struct sim *s, struct errmsg *ret);
void check_snapshots_audit(struct sim *s); /* all is settled */
