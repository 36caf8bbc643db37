/* SPDX-License-Identifier: Apache-2.0 */
/*
 * side_files.h - the side files that the log writes or may still need.
 *
 * A group that has large entries has a current file, and in time a next one. Both have their room
 * reserved, so a full disk shows before anything is written. A file is freed when durable records
 * have flushed, truncated or reset all its entries. The log lets go of it once it is closed, and a
 * later batch is durable than the last one that wrote to it or freed it: recovery may take the last
 * batch for torn, and then needs the files as they were before it.
 *
 * These functions only add background jobs; the caller runs them. Threads: the log's.
 */
#pragma once

#include "cluster/store/wal/background_jobs.h"
#include "cluster/store/wal/record.h"

/* Calls of side_files_house without a large entry, after which a group's files are closed. */
#define SIDE_IDLE_CALLS 10

struct side_files {
    struct background_jobs *jobs; /* borrowed, as is rng */
    struct rng *rng;
    uint64_t file_bytes; /* whole pages */
    uint64_t leave;      /* bytes of the disk that no reservation takes */
    bool use;
    bool resting;      /* a file could not be made: no attempt before the next side_files_house */
    bool writing;      /* a batch is under way, so no current file may be closed */
    uint64_t durable;  /* the number of the last batch that became durable in this life */
    GPtrArray *groups; /* struct side_group: those with an open file, or waiting for one */
    GQueue used;       /* struct side_file: the current and the closed ones, oldest first */
};

void side_files_init(struct side_files *s, struct background_jobs *jobs, struct rng *rng,
                     uint64_t file_bytes);
void side_files_finish(struct side_files *s);
/* Takes a closed file that a start has found. They must come oldest first. */
void side_files_adopt(struct side_files *s, struct side_file *f);

/* The group has an entry for a side file. */
void side_files_want(struct side_files *s, uint32_t gid);
/* Makes the files that are wanted, and closes those that are not. */
void side_files_tend(struct side_files *s);
void side_files_house(struct side_files *s);
void side_files_end(struct side_files *s, uint32_t gid); /* as wal_end_side_file */
/* The file for the group's pages in the next batch. It may have less room than `bytes`. NULL: there
 * is none. */
struct side_file *side_files_take(struct side_files *s, uint32_t gid, uint64_t bytes);

/* A record goes into the next batch, in segment seq. */
void side_files_follow(struct side_files *s, const struct record *r, uint64_t seq);
/* That batch is durable, and leaves these states. */
void side_files_durable(struct side_files *s, uint64_t number, const struct wal_states *states);
/* Gives a file that the log lets go of to the caller. NULL: there is none. */
struct side_file *side_files_pop_free(struct side_files *s);
/* Is there a file that would go if one more batch were written? */
bool side_files_await_batch(const struct side_files *s, const struct wal_states *states);

uint64_t side_files_bytes(const struct side_files *s);
uint64_t side_files_reserved(const struct side_files *s);
/* The oldest closed file that is needed with these states, or NULL; and the bytes of all such files
 * of a group. */
const struct side_file *side_files_oldest_needed(const struct side_files *s,
                                                 const struct wal_states *states);
uint64_t side_files_pinned(const struct side_files *s, const struct wal_states *states,
                           uint32_t gid);
bool side_file_needed(const struct side_file *f, const struct wal_states *states);
