/* SPDX-License-Identifier: Apache-2.0 */
/* jobs_impl.h - what the files of the overlay share. */
#pragma once

#include <pthread.h>
#include <stdatomic.h>
#include "mr/jobs/jobs.h"
#include "mr/spec/spec.h"
#include "mr/state.h"

struct jobs_overlay {
    struct volume *v;
    char *task_path; /* of raftfs-task; NULL: it is not installed */
    _Atomic uint64_t jobs_ino, jobs_birth_ns;
    pthread_mutex_t lock;
    GHashTable *dirs; /* under lock; &ino: directories of jobs, for listings; may lag by a second */
    uint64_t dirs_ms; /* when they were read */
    GHashTable *checked; /* under lock; an open spec: &run that its last FLUSH has made */
};

/* Makes a state (mr/state.h) whose requests end with this thread's cancel. */
NODISCARD int jobs_state(struct jobs_overlay *o, struct state *ret);
/* Negative error code of the cluster -> negative errno. */
static inline int jobs_errno(int rc)
{
    return rc < 0 ? -err_errno(rc) : rc;
}

/* jobs_dirs.c. The job whose directory this is, as of now: one read. *ret_name in the arena,
 * NUL-terminated. 0 or a negative errno. */
NODISCARD int jobs_find_dir(struct jobs_overlay *o, struct arena *a, fs_ino dir, char **ret_name,
                            uint64_t *ret_epoch);
/* Is this the directory of a job? Listings ask that about every directory, so there is at most one
 * read a second, and the answer may be a second old. */
bool jobs_lists_dir(struct jobs_overlay *o, fs_ino dir);
void jobs_note_dir(struct jobs_overlay *o, fs_ino ino); /* a job's new directory */

/* submit.c */
int jobs_check(void *ctx, fs_ino dir, const char *name, fs_ino ino,
               const struct volume_caller *who);
void jobs_settled(void *ctx, fs_ino dir, const char *name, fs_ino ino,
                  const struct volume_caller *who);
void jobs_settled_again(void *ctx, const char *name, const struct volume_caller *who);
int jobs_opening(void *ctx, fs_ino dir, const char *name, fs_ino ino);
/* The text of a synthetic file of a job, as at this moment. jobs_file.c */
enum jobs_file {
    JOBS_README = 1,
    JOBS_LAST_ERROR,
    JOBS_STATUS,
    JOBS_PROGRESS,
    JOBS_COUNTERS,
    JOBS_ERROR,
    JOBS_PLAN,
    JOBS_CTL,
    JOBS_WAIT,
};
/* The text of a synthetic file, escaped (escape.h). epoch: the run that the directory belongs to;
 * -ERR_NOT_FOUND: the job has a newer run. */
NODISCARD int jobs_text(struct state *st, enum jobs_file what, struct bytes name, uint64_t epoch,
                        GString *out);
/* Why the newest refused spec of this user was refused. The text may quote lines that only this
 * user may read. */
NODISCARD int jobs_last_error(struct state *st, uint32_t uid, GString *out);
/* Carries out a verb that was written to ctl. 0, -EINVAL, -EPERM, ... */
int jobs_control(struct jobs_overlay *o, struct bytes name, uint64_t epoch, const char *verb,
                 const struct volume_caller *who);
bool jobs_may_control(const struct volume_caller *who, const struct job_record *j);
/* resume_ctl.c. The verb `resume`. limits: the text after it. */
int jobs_resume(struct jobs_overlay *o, struct bytes name, uint64_t run, const char *limits,
                const struct volume_caller *who);
/* Gives the last line of a run that has ended. Of any other nothing, unless it blocks until then. Only the call
 * at open(2), which does not block, reports a refusal after the run. reader: a uid; only the job's user gets reasons. */
int jobs_wait(struct jobs_overlay *o, struct bytes name, uint64_t epoch, uint32_t reader, bool block,
              GString *out);
/* refusal.c. Why the newest spec since the end of this run was refused, in the arena; empty if none was. */
NODISCARD int refusal_load(struct state *st, struct arena *a, struct bytes name,
                           const struct job_record *j, struct bytes *ret);
