/* SPDX-License-Identifier: Apache-2.0 */
/* finished_files.h - the finished items of a batch with `each: file`, and those among them whose input was deleted.
 * Errors are the codes of err.h. */
#pragma once

#include "mr/journal_rows.h"
#include "mr/resume.h"

/* Whether a resume keeps the results of deleted inputs, which may be the only copy of their data. */
static inline bool spec_keeps_results(const struct spec *s)
{
    return spec_is_resumable(s) && s->each == EACH_FILE && !s->incremental;
}

#define DELETED_COUNTER "raftfs\tdeleted-files" /* of a job: how many such inputs there are */

struct finished_file {
    struct split_record input;
    struct journal_entry entry; /* id 0: its task has finished, but has saved no entry for it */
};

/* The unfinished items whose input is gone. */
struct dropped_files {
    uint32_t all;
    uint32_t untried; /* no failure of these is recorded */
};

/* A run of a job. All is borrowed; the text of results is in the arena. */
struct batch_run {
    struct state *state;
    struct arena *arena;
    struct bytes name;
    uint64_t epoch;
};

/* Appends those of one task, as struct finished_file. splits: its stored input. */
NODISCARD int finished_files_of_task(const struct batch_run *r, const struct task_record *t,
                                     struct bytes splits, GArray *to);
/* Appends those of all tasks, and of `more`, that the listing (of struct glob_file) has neither by path nor by inode,
 * nor as a new file whose path differs only in the suffix of a compression. `more` may be NULL. -ERR_CONFIG with msg: their results could not be kept. */
NODISCARD int finished_files_deleted(const struct batch_run *r, const GArray *listing,
                                     const GArray *more, GArray *to,
                                     struct dropped_files *ret_dropped, struct errmsg *msg);
