/* SPDX-License-Identifier: Apache-2.0 */
/*
 * coord_impl.h - the coordinator from inside. One thread; all it knows is reread from the records
 * at each turn, so what another coordinator left is carried on by the same code.
 */
#pragma once

#include "mr/glob.h"
#include "mr/service/coord/coord.h"
#include "mr/service/ranking.h"
#include "mr/service/task_state.h"
#include "mr/service/service_impl.h"
#include "mr/spec/spec.h"

struct coord_worker {
    uint32_t node;
    uint64_t incarnation, beat;
    uint32_t slots;
    bool stopped;
    bool fresh;       /* a heartbeat came since we asked for them */
    uint64_t seen_ms; /* when its record last changed, or when we asked */
    uint64_t inbox_version;
    GByteArray *inbox; /* as last written or read; NULL: not read yet */
};

struct coord {
    struct mr_service *s;
    pthread_t thread;
    bool have_thread;
    _Atomic bool stop;
    struct client_cancel cancel;
    uint64_t number; /* ours, from key 'c'; 0: not taken yet */
    bool deposed;
    uint64_t bell_version;
    GPtrArray *workers; /* of struct coord_worker */
    uint64_t asked_ms;  /* when we last read their records */
    bool active;        /* there are jobs: heartbeats are wanted */
    bool silence;       /* last time a job's group gave no answer */
    bool idle; /* there are no jobs, and every inbox says so; a new coordinator cannot know that */
    /* Jobs that only wait for their inputs to change need no workers (incremental.h). */
    struct {
        size_t jobs;       /* that did so in the last turn */
        uint64_t until_ns; /* when the first of them wants to look */
        size_t listed;     /* jobs there were, and the version of the newest */
        uint64_t newest;
    } rest;
    GHashTable *served; /* job's name -> when it last got a slot, of `clock`; for fair_share.h */
    uint64_t clock;
    GPtrArray *searches; /* of struct search; for listing_threads.h */
    GArray *renewals;    /* recent ones; for job_snapshot.h */
    GPtrArray *background; /* for background.h */
    GHashTable *spares; /* for spares.h */
    struct snapshot_queue *snapshot_queue;
    struct {
        fs_ino next; /* the job directory at which it goes on */
        uint64_t due_ns;
    } sweep; /* for removed_jobs.h */
    /* Of one turn: */
    struct door *door;
    struct state state;
    struct arena arena;
    GArray *jobs;     /* of struct running_record: jobs that are not over */
    GArray *attempts; /* of struct coord_attempt */
    GArray *claims;   /* of struct coord_claim */
};

struct coord_attempt {
    uint32_t node;
    struct running_record what;
};

struct coord_job;

/* coord_workers.c */
enum worker_life { WORKER_ALIVE, WORKER_UNKNOWN, WORKER_DEAD };
enum worker_life coord_worker_life(const struct coord *c, const struct coord_worker *w);
/* The time from the last change of its record, or from our call, until we last read the records. */
uint64_t coord_silent_ms(const struct coord *c, const struct coord_worker *w);
struct coord_worker *coord_worker_of(const struct coord *c, uint32_t node);
/* The number of workers that are not known to be dead, and of their slots. */
unsigned coord_live(const struct coord *c, unsigned *ret_slots);
NODISCARD int coord_see_workers(struct coord *c); /* reads their heartbeats */
/* Asks all workers for heartbeats: from now on silence counts. */
void coord_wake_workers(struct coord *c);
/* Notes a running attempt of the task for the inbox of its worker. NULL: there is none. */
void coord_note_attempt(struct coord *c, const struct coord_job *j, const struct task_record *t,
                        const struct attempt_record *a);
/* Writes what the turn has noted into each worker's inbox, if that does not say so yet. */
NODISCARD int coord_write_inboxes(struct coord *c);
/* For a job that could not be looked at: its attempts stay in the inboxes as they are. */
NODISCARD int coord_leave_job(struct coord *c, struct bytes name);
void coord_free_worker(void *worker); /* of c->workers */

/* A job in a turn. */
struct coord_job {
    struct bytes name;
    struct job_record rec;
    uint64_t version;
    struct spec *spec; /* NULL: not parsed */
    struct state_task *maps, *reduces;
    uint64_t listed; /* as for coord_step */
    struct spares *spares; /* borrowed (spares.h); or NULL */
    const char *defect; /* why its files cannot be published, after -EBADMSG */
};

/* A running job, until the end of the turn. */
struct coord_claim {
    struct coord_job job;
    int priority;
    unsigned tries;           /* 0: without backups */
    struct state_task *tasks; /* of its phase */
    uint32_t n;
};

/* coord_job.c: does what can be done now, but for running tasks: their job gets a claim. listed:
 * the version of the job's entry in the list of active ones; only that entry is removed when the
 * job is over, not that of a run submitted meanwhile. After an error the job is left as it is until
 * the next turn. *ret_again: there is more to do at once. */
NODISCARD int coord_step(struct coord *c, struct bytes name, uint64_t listed, bool *ret_again);

/* coord_records.c. Stores j->rec under a compare of its version; -ERR_FAILED: look again. */
NODISCARD int coord_store(struct coord *c, struct coord_job *j);
/* Stores the tasks that were changed, in batches. */
NODISCARD int coord_store_tasks(struct coord *c, struct coord_job *j);
/* Discards what all tasks of this kind have done. */
NODISCARD int coord_restart_tasks(struct coord *c, const struct coord_job *j, enum task_kind kind);
/* Deletes the job's rows in [lo, hi), while its record has j->version. */
NODISCARD int coord_delete_rows(struct coord *c, const struct coord_job *j, struct bytes lo,
                                struct bytes hi);
/* The job has failed, for this reason or because of this task. */
NODISCARD int coord_fail(struct coord *c, struct coord_job *j, const char *text);
NODISCARD int coord_fail_task(struct coord *c, struct coord_job *j, const struct state_task *t);

/* coord_counters.c. Both change j->rec in memory. The first returns whether it has. */
bool coord_count_listing(struct coord *c, struct coord_job *j, const uint64_t skipped[GLOB_SKIPS]);
void coord_count_tasks(struct coord *c, struct coord_job *j); /* at the end of a stage */
/* Why the splits of compressed files fail the stage (mr/base/expansion.h), or NULL. In c->arena. */
const char *coord_find_expansion(struct coord *c, const struct coord_job *j);
/* Once all maps are done: why their remarks fail the stage (mr/base/remarks.h), or NULL. In c->arena. */
const char *coord_find_doubt(struct coord *c, const struct coord_job *j);

/* Sets how long to wait for an answer to a request, be it for records or for files. */
void coord_be_patient(struct coord *c, unsigned ms);
/* After an error rc of one job: 0 if the turn goes on with the other jobs, else the error that ends
 * it. */
NODISCARD int coord_waits(struct coord *c, struct bytes name, int rc);

/* schedule.c: shares free slots out among the claims, and stores their tasks. */
NODISCARD int coord_schedule(struct coord *c);

/* coord_plan.c: queued -> running (or failed), once its inputs are found. */
NODISCARD int coord_plan(struct coord *c, struct coord_job *j);

/* publish.c: committing -> done. */
NODISCARD int coord_publish(struct coord *c, struct coord_job *j);
/* True if the result has no part for this task, although the task has made a file. */
static inline bool coord_omits_part(const struct coord_job *j, const struct task_record *t)
{
    return j->spec->each && t->out_bytes == 0;
}
/* The submitter, with the umask. It borrows the groups. */
struct volume_caller coord_submitter(const struct job_record *j);
/* 1: publishing the job, or cleaning up after it, involves so many files that a turn must not wait for it. Else 0
 * or an error. */
NODISCARD int coord_has_many_files(struct coord *c, const struct coord_job *j);
/* publish_skipped.c. The number of records that the winning attempts have skipped. */
uint64_t coord_skipped(const struct coord_job *j);
uint64_t coord_skipped_by(const struct task_record *t);
/* Writes /jobs/NAME/skipped, if there are any. Idempotent. 0 or a negative errno. */
NODISCARD int coord_publish_skipped(struct coord *c, const struct coord_job *j);
/* Fails the job because there are more than `skip-bad` allows. */
NODISCARD int coord_fail_skipped(struct coord *c, struct coord_job *j);
/* publish_destination.c: publishes the result at the path in `output`. Idempotent. -ERR_CONFIG
 * with msg: it cannot go there. */
NODISCARD int coord_publish_destination(struct coord *c, struct coord_job *j, struct errmsg *msg);
/* Once the record says that it is published, or the job has ended: removes the tag of publish_copy.h. */
void coord_untag_destination(struct coord *c, const struct coord_job *j);
