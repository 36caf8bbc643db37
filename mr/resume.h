/* SPDX-License-Identifier: Apache-2.0 */
/*
 * resume.h - which jobs can be resumed, and which result they may then replace.
 *
 * Such a job keeps its work directory and its rows when it ends with items left to do. `resume` queues it again in the
 * same run, with job_record.resumed. The coordinator then plans and publishes it like the update of an incremental job.
 */
#pragma once

#include "mr/destination.h"
#include "mr/spec/spec.h"
#include "mr/state.h"

static inline bool spec_is_resumable(const struct spec *s)
{
    return s->each && s->stages == 1 && !s->reduce.text && !s->check;
}

/* Of a job: the unfinished items that its last resume has left out, because their input file is gone. */
#define DROPPED_FILES_COUNTER "raftfs\tdropped-files"

/* True if the job is of that kind, and has failed, was killed, or has skipped items. Also if it has dropped items while
 * a pattern matched nothing, since their directory may come back. */
bool resume_has_work(const struct job_record *j);
#define RESUME_LIMITS "timeout, memory, tries or skip-bad" /* that `resume` can set */
/* Appends the commands to the error of a job that has just ended, if it can be resumed. */
void resume_advise(struct arena *a, struct bytes name, struct job_record *j);

#define RESUME_INCOMPLETE "its saved work is incomplete (submit the job again)"

#define READ_OUTPUT_PREFIX "raftfs\twarning-output "
/* The job's counter that says that its input has included an earlier result at `output`; or NULL. */
struct counter *resume_read_output(const struct job_record *j);

/* Called before the directory `made` replaces `existing` (0: nothing) at `output`, so that a crash cannot leave a
 * result there that the job does not know. -ERR_FAILED: the job's record has not this version. */
NODISCARD int resume_note_output(struct state *st, struct bytes name, const struct job_record *j,
                                 uint64_t version, fs_ino existing, fs_ino made);
/* Whether the job may replace the result that is at the destination. 1: it is its own. 0: that depends on
 * `overwrite`. -ERR_CONFIG: another job has published it since this one was submitted. Errors set msg. */
NODISCARD int resume_owns_output(struct state *st, struct volume *v, struct bytes name,
                                 const struct job_record *j, const struct destination *to,
                                 struct errmsg *msg);
