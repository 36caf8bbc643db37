/* SPDX-License-Identifier: Apache-2.0 */
/*
 * run_dir.h - a private $MR_OUT for one run of a command, whose failure the task may survive.
 *
 *   run_dir_reset, run the command, and if it has succeeded: run_dir_check, run_dir_keep
 *
 * Paths are relative to the task's directory. Errors set the task's msg.
 */
#pragma once

#include "mr/task/task.h"

#define RUN_DIR    ".mr-item"
#define RUN_DIR_IN RUN_DIR "/in"
/* If a name has no suffix, ${2%.*} cuts the path at this dot, and run_dir_check finds the file. */
#define RUN_DIR_OUT RUN_DIR "/out.d"

#define RUN_DIR_WORK ".mr-cwd"

struct run_dir {
    bool isolated; /* commands run in RUN_DIR_WORK */
    struct task *t;
    char *base;            /* how commands reach the task's directory */
    GHashTable *permanent; /* the names in it that no run has made */
    uint64_t files, bytes; /* in TASK_OUT_DIR */
    struct enc kept;       /* the files of the last run_dir_keep, as in mr/base/journal.h */
};

void run_dir_init(struct run_dir *d, struct task *t);
void run_dir_finish(struct run_dir *d);
/* Prepares RUN_DIR_WORK for the next run, so that a command that searches or cleans its directory meets
 * no files of other items. Side inputs move there, and leave symbolic links for a combiner. */
NODISCARD int run_dir_isolate(struct run_dir *d);
/* Takes over an environment, and returns it with the private directories of a run. */
char **run_dir_environment(const struct run_dir *d, char **env);
/* Removes the temporary files of earlier runs. */
void run_dir_sweep(const struct run_dir *d);
/* Leaves nothing in RUN_DIR but RUN_DIR_IN and RUN_DIR_OUT, and in both the directories for a file
 * with this relative path, which may be empty. */
NODISCARD int run_dir_reset(const struct run_dir *d, const char *name);
/* -ERR_FAILED: the files of this run cannot be published. */
NODISCARD int run_dir_check(const struct run_dir *d);
/* Moves them to TASK_OUT_DIR. */
NODISCARD int run_dir_keep(struct run_dir *d);
/* If enough files are kept, gives them to the worker, once that has stored the previous batch. */
NODISCARD int run_dir_send_batch(struct run_dir *d);
/* The same for any number of files, and without waiting. 1: the worker is still busy. */
NODISCARD int run_dir_offer_batch(struct run_dir *d);
