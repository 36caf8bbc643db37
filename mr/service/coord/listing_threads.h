/* SPDX-License-Identifier: Apache-2.0 */
/*
 * listing_threads.h - expands the input patterns of queued jobs in the background, so that slow
 * patterns and many files delay only the jobs of their own user.
 *
 * Each user has at most one search at a time, in a thread of its own, and besides it one that has gone on to
 * compare contents (copies.h). Called by the coordinator's thread.
 */
#pragma once

#include "cluster/base/proto/snapshot.h"
#include "mr/glob.h"
#include "mr/service/coord/coord_impl.h"

/* Most searches finish within this time, and their jobs start in the same turn. The others are
 * polled at this interval. */
#define SEARCH_SOON_MS 50u

struct search_result {
    uint64_t began_ns; /* the result reflects all earlier writes */
    int rc;            /* as of listing_take */
    struct errmsg msg;
    GArray *files;                   /* of struct glob_file */
    struct split_record *side;       /* side_inputs.h */
    const struct successors *copies; /* in a resume, as of carry_over_find_copies */
    uint64_t skipped[GLOB_SKIPS];
    struct volume *volume;         /* the base volume of the files (mr/source.h) */
    bool in_snapshot;              /* it is of search_in_snapshot */
    struct snapshot_info snapshot; /* that it has taken; number 0: none */
};

/* Whether an error of searching or planning is the job's own, so that trying again does not help. */
bool search_error_lasts(int rc);

/* What was found for a job; it lives until the turn ends. NULL: ask again in the next turn. The search
 * begins again if the job's record has changed, so a resume sees all that its user has done before. */
const struct search_result *search_inputs(struct coord *c, const struct coord_job *j,
                                          const struct volume_caller *who);
/* With `snapshot: yes` that first search is of the live files. It makes write-back mounts send what they
 * have logged there, or everywhere if it may have missed some. Once its result is known, this replaces
 * it by one that takes a snapshot and searches that. search_inputs then gives the new result. */
const struct search_result *search_in_snapshot(struct coord *c, const struct coord_job *j,
                                               const struct volume_caller *who);
/* The job's record may name that snapshot now. Otherwise it is removed with the search. */
void search_keep_snapshot(struct coord *c, const struct coord_job *j);
/* At the end of a turn: ends the searches whose result was taken, and those that the turn did not
 * ask for. */
void search_turn(struct coord *c);

/* Frees an element of c->searches: cancels the search and waits for its thread. */
void search_end(void *search);
