/* SPDX-License-Identifier: Apache-2.0 */
/*
 * carry_over.h - a resume keeps the results of finished items whose input was deleted (mr/finished_files.h).
 *
 * Such a file is put back into the listing, and planned like any other. Its task takes over the result, and so never
 * reads it. So is the old name of a renamed file, until its successor has succeeded (successors.h).
 *
 * A new plan moves items between tasks in many transactions. If it is interrupted, an item may be in no task, and
 * nothing else remembers a deleted one. So each try first stores a copy of the items that it may move.
 * The next try adds that to what the tasks have. A copy is cut into rows (key_carried), and consists of:
 *
 *   u64                     job_record.started_ns; that changes when a plan is complete, which outdates the items
 *   u32 length, u64 ...     the inodes of the output files of all deleted inputs
 *   u32 length, splits, journal entry      for each item; under the new rules also for the unfinished ones, as
 *                                          ITEM_FAILED, so that the next try does not take them for new files
 * Errors are the codes of err.h.
 */
#pragma once

#include "mr/finished_files.h"
#include "mr/service/coord/file_digest.h"
#include "mr/service/coord/successors.h"

static inline bool carry_over_applies(const struct coord_job *j)
{
    return j->rec.resumed && j->rec.started_ns && spec_keeps_results(j->spec);
}

static inline struct batch_run carry_over_run(struct coord *c, const struct coord_job *j)
{
    return (struct batch_run){&c->state, &c->arena, j->name, j->rec.epoch};
}

/* For a listing thread. Compares the new files with the finished inputs that are gone (copies.h), and sets the copy of
 * each, or none, in `to`. started_ns: of the job's record. Errors set msg. */
NODISCARD int carry_over_find_copies(const struct batch_run *r, uint64_t started_ns,
                                     const struct digest_reader *reader, const GArray *listing,
                                     struct successors *to, struct errmsg *msg);

/* One try to plan a resume. It lives within a turn. */
struct carry_over {
    GArray *files;   /* of struct glob_file: the listing with the deleted inputs */
    GArray *deleted; /* of struct finished_file */
    GArray *items;   /* likewise: the copies of this try and earlier ones */
    struct dropped_files dropped;
    /* Private: */
    struct coord *c;
    const struct coord_job *j;
    struct batch_run run;
    uint32_t try;
    GArray *unfinished; /* of struct unfinished_file: the other items of those copies */
    guint stored_finished, stored_unfinished;
    struct successors stored_pairs, pairs;
    struct input_survey survey;
    GPtrArray *unpaired; /* of survey.gone: only their contents can show a successor */
};

/* -ERR_CONFIG with msg: results would be lost; or the listing is empty, and either nothing is finished or more items are
 * untried than `skip-bad` allows, or some are unfinished and `output` has another result.
 * copies: of carry_over_find_copies. -ERR_BUSY: more items have finished since, so search again.
 * Call carry_over_finish in any case. */
NODISCARD int carry_over_init(struct carry_over *x, struct coord *c, const struct coord_job *j,
                              const GArray *listing, const struct successors *copies,
                              struct errmsg *msg);
void carry_over_finish(struct carry_over *x); /* accepts {0} */
/* Adds the items of a task that is about to be restarted. splits: its stored input. */
NODISCARD int carry_over_add(struct carry_over *x, const struct task_record *t,
                             struct bytes splits);
/* Must precede any change of the tasks or their journals. Each write compares the job's version. */
NODISCARD int carry_over_store(struct carry_over *x);

/* The inodes that the present plan has stored, as u64, in c->arena. */
NODISCARD int carry_over_load_inodes(struct coord *c, const struct coord_job *j, struct bytes *ret);
