/* SPDX-License-Identifier: Apache-2.0 */
/*
 * incremental.h - incremental jobs (`mode: keep`): the result is updated when the input changes.
 *
 * Such a job does not end. Once its result is published it is queued again, in the same run, and
 * the coordinator lists its inputs periodically. If they have changed, the records of the
 * affected map tasks are replaced and the job runs like any other: the remaining map tasks have
 * already won, and a reduce task runs again if it has read other map output than the current one
 * (invariant 4 of mr/README.md). So updates and recovery from failures use the same code, and
 * retained map output is only a cache.
 *
 * The job's record has `ended_ns` from its first result on. A failed update leaves the last
 * result in place and sets `error` in the record.
 *
 * A job that is resumed (mr/resume.h) is planned and published as one such update.
 * Errors are the codes of err.h.
 */
#pragma once

#include "mr/service/coord/carry_over.h"
#include "mr/service/coord/listing_threads.h"
#include "mr/service/coord/plan.h"

/* True for an incremental job that has published its first result. */
static inline bool incremental_has_result(const struct coord_job *j)
{
    return j->spec->incremental && j->rec.ended_ns;
}

/* True if the job may have published a result, which its next one replaces. */
static inline bool incremental_replaces(const struct coord_job *j)
{
    return incremental_has_result(j) || j->rec.resumed;
}

/* Identifies the output of a map task; node 0: there is none. */
struct map_output_id {
    uint32_t task, attempt, node;
    uint64_t digest;
};
struct map_output_id map_output_id_of(struct task_record *t);
#define REPLACED_MAX 64

/* The state of an incremental job besides its record. Stored in a row among its splits. */
struct incremental {
    uint64_t next_ns;    /* when to list the inputs */
    uint64_t began_ns;   /* start of the listing in progress; 0: none */
    uint64_t retry_ns;   /* when to retry a failed update with unchanged inputs */
    uint64_t results;    /* published so far */
    uint64_t result_ns;  /* when the inputs of the last result were listed */
    uint64_t started[2]; /* attempts of map and reduce tasks before this update */
    struct bytes inputs; /* a digest of all inputs; empty: compare the task records */
    /* Map output stays on the nodes until the job ends. When too much of it is stale, all of it
     * is dropped. */
    uint32_t stale; /* by incremental_weight */
    bool dropped;
    /* For incremental_reduce.c: the number of maps in the published result (0: unknown), the
     * digest of their outputs (task_state.h), and the outputs that were replaced since. */
    uint32_t maps, n_replaced;
    uint64_t consumed;
    struct map_output_id replaced[REPLACED_MAX];
    uint64_t verified_ns; /* if set, it is stored under key_verified; it is not loaded */
};
NODISCARD int incremental_load(struct coord *c, const struct coord_job *j, struct incremental *ret);
/* Stores it, with j->rec if and_job is set, provided that the job's version is unchanged. */
NODISCARD int incremental_store(struct coord *c, struct coord_job *j, const struct incremental *k,
                                bool and_job);
/* The next listing comes at once, and is compared with the task records. */
NODISCARD int incremental_ask_for_update(struct coord *c, struct coord_job *j);
/* Notes the age of the job's result for the metrics. */
NODISCARD int incremental_note_age(struct coord *c, const struct coord_job *j);
/* The size of a map task's output in arbitrary units, as far as its input tells. At least 1. */
uint32_t incremental_weight(const struct coord_job *j, const struct task_record *t);
/* The number of attempts that these tasks have started. */
uint64_t incremental_attempts(const struct state_task *t, uint32_t n);

/* incremental_plan.c. True if it is time to list the inputs. Also makes the workers retain the
 * job's map output, unless that was dropped. */
bool incremental_is_due(struct coord *c, const struct coord_job *j, struct incremental *k);
/* The job is idle until then. */
void incremental_wait(struct coord *c, uint64_t until_ns);
/* Records that the listing continues in the next turn. */
NODISCARD int incremental_still_listing(struct coord *c, struct coord_job *j,
                                        const struct incremental *k);
/* Adapts the first plan of the job to later updates (replan.h). who: reads the input. */
void incremental_first_plan(const struct coord_job *j, const struct volume_caller *who,
                            const struct search_result *found, struct plan *p);
/* Of a listing and its fresh plan, for `inputs`. */
struct bytes incremental_digest(struct coord *c, const struct coord_job *j,
                                const struct plan *fresh, const struct search_result *found);
/* False if the listing and its fresh plan are those of the last update, and no retry is due. */
bool incremental_needs_update(struct coord *c, const struct coord_job *j,
                              const struct incremental *k, const struct plan *fresh,
                              const struct search_result *found);
/* Updates the task records to match the listing and its fresh plan, and makes the job `running` if anything has
 * changed. carry: NULL unless carry_over_applies. -ERR_CONFIG with msg. */
NODISCARD int incremental_update(struct coord *c, struct coord_job *j, struct incremental *k,
                                 const struct volume_caller *who, const struct plan *fresh,
                                 const struct search_result *found, struct carry_over *carry,
                                 struct errmsg *msg);

/* As coord_fail and coord_fail_task. But if the job has a result, only this update has failed. */
NODISCARD int incremental_fail(struct coord *c, struct coord_job *j, const char *text);
NODISCARD int incremental_fail_task(struct coord *c, struct coord_job *j,
                                    const struct state_task *t);

/* For a doubt of coord_find_doubt. An incremental job whose items are all bad goes on even without a result. */
NODISCARD int incremental_fail_doubt(struct coord *c, struct coord_job *j, const char *doubt);

/* Incremental jobs never end, and the coordinator handles JOBS_AT_ONCE jobs of a user at a time.
 * The other half is reserved for ordinary jobs. */
#define INCREMENTAL_PER_USER_MAX (JOBS_AT_ONCE / 2)
/* incremental_check.c. -ERR_CONFIG with msg: the user has too many incremental jobs, or this one
 * would read its own output through others. */
NODISCARD int incremental_check(struct coord *c, const struct coord_job *j, struct errmsg *msg);
/* True if the input patterns of the spec match this path. Pure. */
bool incremental_reads(const struct spec *s, const char *file);

/* incremental_reduce.c. Called when all tasks are done. Reduce tasks whose partition is
 * unchanged get the current digest, so that they do not run again. Tasks whose output file was
 * modified are restarted. */
NODISCARD int incremental_reuse_reduces(struct coord *c, struct coord_job *j);

/* publish_destination.c. Atomically replaces `out` by the new result. Errors as for
 * coord_publish_destination. */
NODISCARD int incremental_replace_out(struct coord *c, struct coord_job *j, struct errmsg *msg);
/* incremental_cleanup.c. Removes the directory if it holds nothing but a result. */
void incremental_remove_result(struct volume *v, fs_ino parent, const char *name,
                               const struct volume_caller *who);
/* Removes the files of superseded attempts, at the end of an update. It needs the tasks and j->spares. */
void incremental_cleanup(struct coord *c, const struct coord_job *j);
/* Called when the result is published; queues the job for the next listing. error: why
 * publishing at `output` has failed, which is retried later; or NULL. */
NODISCARD int incremental_published(struct coord *c, struct coord_job *j, const char *error);
