/* SPDX-License-Identifier: Apache-2.0 */
/*
 * result_files.h - the files of a job's result: the parts and the extra output files ($MR_OUT) of its winners.
 *
 * Only a few numbers for each task are held in memory. The names of the extra files are read from the cluster,
 * a page at a time.
 */
#pragma once

#include "mr/service/coord/coord_impl.h"

/* What one task contributes. */
struct task_files {
    uint32_t attempt;
    uint32_t part_number;
    fs_ino part; /* 0: it has none */
    uint64_t part_bytes;
    uint64_t extra; /* the number of its extra files */
};

struct result_files {
    uint32_t maps, reduces;
    uint64_t parts, extra;     /* the numbers of files */
    struct task_files tasks[]; /* the maps, then the reduces */
};

/* Describes the result of the job's present winners. g_free it. */
struct result_files *result_files_of(const struct coord_job *j);
/* NULL if `files` is NULL or has no such task. */
const struct task_files *result_files_task(const struct result_files *files, enum task_kind kind,
                                           uint32_t task);

struct result_file {
    const char *path; /* relative to the result's directory */
    fs_ino ino;
    uint64_t size;
    enum task_kind kind;
    uint32_t task;
};

/* The files that are in one result of a job and not in another. All is borrowed. */
struct result_difference {
    struct coord *c;
    struct coord_job *j;
    const struct result_files *in, *not_in; /* NULL is an empty result */
};

/* Gets at least one file; they live until it returns. Any result but 0 ends the iteration, and is its result. */
typedef int result_files_fn(void *ctx, const struct result_file *files, size_t n);
/* Iterates in the order of the tasks. The first batch has only one part. */
NODISCARD int result_each_part(const struct result_difference *d, result_files_fn *fn, void *ctx);
/* The same for the extra files. Its own errors are negative errnos; -EBADMSG sets j->defect. */
NODISCARD int result_each_extra(const struct result_difference *d, result_files_fn *fn, void *ctx);

/* Explains why the name of `f` was taken. -EBADMSG with j->defect: another task has written the same name, or one
 * of the two is a directory of the other. -ESTALE: none has. Or another negative errno. */
NODISCARD int result_find_clash(const struct result_difference *d, const struct result_file *f);
