/* SPDX-License-Identifier: Apache-2.0 */
/* run_impl.h - the state of a local run, for run.c and run_task.c. Only the main thread changes it. */
#pragma once

#include "mr/base/column_map.h"
#include "mr/base/remarks.h"
#include "mr/local/local.h"
#include "mr/service/worker/attempt_impl.h"
#include "mr/stage.h"

struct run {
    const struct local_job *j;
    struct volume_caller who;
    struct arena arena;
    struct fork_server *fork_server;
    char *dir;                 /* for the directories of the tasks */
    struct spec *spec;         /* of the stage that runs */
    GArray *files;             /* of struct glob_file: its input */
    GArray *made;              /* the same: what it has made for the next one */
    struct split_record *side; /* of spec->files */
    int sections;              /* file with what the maps give to the reduce; -1: there is none */
    uint64_t sections_end;
    GArray *runs;              /* of struct fetched_run: what is in there */
    struct bytes headings;     /* of this stage, if it needs them */
    struct enc header;         /* the row that the present task has reported (header_row.h) */
    struct bytes first_header; /* the first one of its phase; or none */
    struct bytes map_header;
    struct enc own_columns;    /* that the present task has reported */
    struct column_map columns; /* of the earlier tasks of this stage */
    struct remarks remarks;    /* the same */
    unsigned headers_due;      /* for parts that have ended before there was one */
    int part;                  /* where the task writes, if not straight to standard output; -1 */
    uint64_t skipped;          /* records, of this stage */
    uint64_t overexpanded;     /* bytes, of this stage (EXPANSION_COUNTER) */
    GHashTable *moved;         /* for local_move_files */
    bool move_failed;
    struct errmsg *msg;
};

struct task {
    enum task_kind kind;
    uint32_t index;
    char name[TASK_NAME_MAX];
    const struct split_record *splits;
    uint32_t n_splits;
    bool finds_headings;
    int file; /* for map output, or with it; -1 */
};

/* run_task.c. Names the task and runs it to its end. Errors as for local_run, with r->msg. */
NODISCARD int run_task(struct run *r, struct task *t);
/* Prints the warnings that are certain only when all maps of the stage are done. */
void run_print_stage_warnings(const struct run *r);
/* Opens a file in r->dir that has no name there. -1: errno says why. */
int run_scratch_file(const struct run *r);
/* Sets r->msg from errno, and returns -ERR_IO. */
int run_io_error(struct run *r, const char *what);
