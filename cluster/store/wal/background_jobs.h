/* SPDX-License-Identifier: Apache-2.0 */
/*
 * background_jobs.h - the slow operations on side files, which the log does not wait for.
 *
 * Jobs run one at a time and in order, on another thread if the disk has one (disk_ops.run).
 * Adding only queues; background_jobs_run starts them, and may end them before it returns. A job that
 * fails leaves at most a file that the next start finds. The exception is a failed sync of the
 * directory, which also holds the segments: it sets `failed`, and no job runs after it.
 */
#pragma once

#include "cluster/store/wal/side_file.h"

enum background_job_kind {
    BACKGROUND_MAKE,  /* creates the file, with `bytes` reserved and a durable name; sets `file` */
    BACKGROUND_CLOSE, /* gives the unused room of `file` back, and closes it */
    BACKGROUND_ARCHIVE, /* renames the file, and then looks */
    BACKGROUND_LOOK,    /* sets `sole` for an archived file */
    BACKGROUND_REMOVE,
};

struct background_job {
    enum background_job_kind kind;
    uint64_t id;
    uint32_t gid;
    struct disk_file *file; /* owned */
    uint64_t bytes, leave;  /* it is made only if `leave` bytes of the disk stay free */
    bool sole;              /* the file has no other link */
    /* On the log's thread. It may take `file` and add jobs. May be NULL. */
    void (*done)(void *ctx, struct background_job *job, int err);
    void *ctx;
};

struct background_jobs {
    struct disk *disk;
    const char *dir;                /* borrowed */
    GQueue waiting;                 /* struct background_job */
    struct background_job *running; /* belongs to the other thread, as does dir_err */
    int dir_err;
    bool starting; /* inside background_jobs_run */
    int failed;    /* 0, or an error that is final for the log */
};

void background_jobs_init(struct background_jobs *q, struct disk *disk, const char *dir);
/* Drops them all. None may be on another thread. */
void background_jobs_finish(struct background_jobs *q);
void background_jobs_add(struct background_jobs *q, const struct background_job *job);
void background_jobs_run(struct background_jobs *q);
bool background_jobs_idle(const struct background_jobs *q);
