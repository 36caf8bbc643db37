/* SPDX-License-Identifier: Apache-2.0 */
/* finished_files.h - the finished items of a batch with `each: file`, and how a new listing differs from its items.
 * Errors are the codes of err.h. */
#pragma once

#include "mr/glob.h"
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

struct unfinished_file {
    struct split_record input;
    bool failed;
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

/* Appends the items of one task, as struct finished_file and struct unfinished_file. splits: its stored input. */
NODISCARD int finished_files_of_task(const struct batch_run *r, const struct task_record *t,
                                     struct bytes splits, GArray *finished, GArray *unfinished);
/* The stored input of all map tasks. */
NODISCARD int finished_files_load_splits(const struct batch_run *r, struct state_pair **ret,
                                         size_t *ret_n);

static inline struct split_record split_of_listed(const struct glob_file *f)
{
    return (struct split_record){bytes_str(f->path), f->ino, f->data_version, f->size,
                                 .snapshot = f->snapshot};
}

/* Under whatever name. */
static inline bool split_same_version(const struct split_record *a, const struct split_record *b)
{
    return split_same_file(a, b) && a->data_version == b->data_version && a->size == b->size;
}

/* The path without the suffix of a compressed file. */
struct bytes path_stem(struct bytes path);

/* --- a listing and the items ------------------------------------------------------------------ */

struct listed_file {
    const struct glob_file *file;
    struct split_record input; /* the same */
    /* Whether an item so far has had its path; its inode; its inode in this version. */
    bool known_path, known_inode, known_version;
};

/* What interrupted plans of this resume have saved of the items that they may have moved. */
struct moved_items {
    GArray *finished, *unfinished;
    /* A plan under the old rules has saved no unfinished ones, and may have given new files to any task. */
    bool only_finished;
};

/* It borrows the listing, and has the rest in the run's arena. */
struct input_survey {
    struct listed_file *listed;
    guint n_listed;
    GPtrArray *gone; /* of struct finished_file: the listing lacks their paths */
    struct dropped_files dropped;
    /* Private: */
    GHashTable *by_path, *by_inode, *new_stems, *finished;
};

/* watched: a set of paths, as struct bytes, for input_survey_finished. -ERR_CONFIG with msg: records are missing.
 * Call input_survey_finish in any case. */
NODISCARD int input_survey_init(struct input_survey *s, const struct batch_run *r,
                                const GArray *listing, const struct moved_items *moved,
                                GHashTable *watched, struct errmsg *msg);
void input_survey_finish(struct input_survey *s); /* accepts {0} */
/* The following return NULL if there is none. */
/* The listed file with this inode, and if possible with this path. */
const struct listed_file *input_survey_find(const struct input_survey *s,
                                            const struct split_record *input);
/* The finished item with this path, if that is watched, gone or changed. */
const struct finished_file *input_survey_finished(const struct input_survey *s, struct bytes path);
/* Whether a new inode has this path, apart from suffixes of compression. */
bool input_survey_has_new_stem(const struct input_survey *s, struct bytes path);
