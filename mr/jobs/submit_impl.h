/* SPDX-License-Identifier: Apache-2.0 */
/* submit_impl.h - a submission, as its files share it: one thread, one spec. */
#pragma once

#include "mr/job_acl.h"
#include "mr/jobs/jobs_impl.h"

/* The daemon as a caller: permissions do not hold it up. */
extern const struct volume_caller submit_itself;

/* One submission. */
struct submit {
    struct jobs_overlay *o;
    const struct volume_caller *who;
    struct state st;
    struct arena arena;
    const char *file; /* wc.job */
    struct bytes name;
    bool here;        /* it is the file that bears the name, and has no other */
    bool is_own;      /* it belongs to the submitter */
    uint32_t readers; /* the r bits of its mode: they say for whom the run is readable */
    struct acl acl;   /* its access ACL: unless that is empty, it says so instead */
    uint32_t gid;     /* its group */
    uint32_t umask;   /* the submitter's */
    bool is_private;  /* its input or `output` is closed to some users (mr/job_acl.h) */
    bool old_rules;   /* the text was checked under those (mr/rules.h) */
    char *text;
    size_t n;
    struct bytes preview;      /* of the input, for `mode: check`; in the arena */
    const char *preview_error; /* with that, the job fails; NULL: there is none */
    bool lost;         /* it has not got the name: a record there is that of another submission */
    uint64_t run;      /* the run that is submitted now; 0: none */
    struct errmsg msg; /* what is wrong with the spec: goes to last-error */
    struct bytes refusal; /* that as a line, once it is refused; in the arena */
};

/* submit.c. Gives the job the caller's groups. */
void submit_fill_groups(struct submit *s, struct job_record *j);
bool submit_is_removed(struct submit *s, fs_ino dir);
/* Makes a new run, or a placeholder if s->refusal is set. old: the record, which has `version`; NULL and 0: none.
 * 0 or a negative errno; -EBUSY: the record has changed. */
NODISCARD int submit_run(struct submit *s, const struct job_record *old, uint64_t version);

/* refusal.c. Stores s->msg as far as the cluster allows, and stops the user's run if that is not launched.
 * no: the result of close(2). */
void refusal_record(struct submit *s, int no);
/* At the RELEASE: fails the user's placeholder, if there is one. */
void refusal_settle(struct submit *s);
/* Removes a placeholder's directory, whoever owns it. false: it remains, as it was filled or moved. */
bool refusal_remove_dir(struct submit *s, const struct job_record *j);

/* submit_check.c. Can the text run? Nothing is changed. Else a code with s->msg, -ERR_CONFIG if the text is
 * to blame. */
NODISCARD int submit_check_text(struct submit *s);
/* -ERR_CONFIG with s->msg, which begins with `file`: some nodes might be unable to read the spec. */
NODISCARD int submit_check_level(struct submit *s, const char *file, const struct spec *spec);
/* The same for a job that would wait for itself: once more when its record is stored. Of two jobs that are
 * submitted at the same time at least one then sees the other. */
NODISCARD int submit_check_circle(struct submit *s);
/* -EAGAIN with s->msg: the user has too many jobs. */
NODISCARD int submit_check_count(struct submit *s, uint32_t user);

/* submit_write.c. Replaces a file of `who` in a directory. 0 or a negative errno. */
NODISCARD int submit_write(struct submit *s, fs_ino dir, const char *name,
                           const struct volume_caller *who, uint32_t mode, struct bytes text);

/* earlier_runs.c: the run that ended becomes plain files, in .history if it is still where it was:
 * nothing of it depends on records any more. 0 or a negative errno, perhaps with s->msg.
 * -EAGAIN: another submission has taken the name meanwhile, so read the record again. */
NODISCARD int earlier_runs_keep(struct submit *s, const struct job_record *old);
/* After that: deletes the rows of its tasks and of its directory. */
NODISCARD int earlier_runs_delete_rows(struct submit *s, const struct job_record *old);

/* prune.c: removes earlier runs as the key `keep` of the job says that was launched now. */
void earlier_runs_prune(struct submit *s);
