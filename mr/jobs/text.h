/* SPDX-License-Identifier: Apache-2.0 */
/* text.h - the files under /jobs/NAME as text. Pure. raftfs-job(5) is the manual of their contents.
 */
#pragma once

#include "mr/spec/spec.h"
#include "mr/state.h"

/* Counts of tasks by state, and what the heartbeats say of the running ones. */
struct job_progress {
    struct phase_progress {
        uint32_t all, done, running, waiting, failed; /* failed: attempts */
        uint64_t bytes, bytes_done;
        uint64_t items, items_done; /* of `each`; skipped ones are done, except in a killed or failed batch */
    } map, reduce;
    const struct state_task *maps; /* borrowed: map.all of them; or NULL */
    bool drained;    /* all nodes are, so no task begins */
    bool reduces_once; /* spec_reduces_once of the present stage */
    unsigned stages; /* of the job; below 2: not worth a word */
    uint64_t age_ns; /* of an incremental job's result: since it was known to match the input */
};
struct phase_progress text_progress_of(const struct state_task *t, uint32_t n,
                                       const struct running_record *running, size_t n_running);

/* As users see it. */
const char *text_state(const struct job_record *j);
/* `key value` lines with stable names. */
void text_status(GString *s, struct bytes name, const struct job_record *j,
                 const struct job_progress *p);
/* One line. now_ns: to guess the time left. */
void text_progress(GString *s, const struct job_record *j, const struct job_progress *p,
                   uint64_t now_ns);
/* What `wait` gives when the job has ended. */
void text_end(GString *s, struct bytes name, const struct job_record *j);
/* What it gives after a refusal. j: a placeholder, or the earlier run. reason: a line, or empty. */
void text_refused(GString *s, const struct job_record *j, struct bytes reason);
void text_counters(GString *s, const struct counter *c, uint32_t n);
void text_plan(GString *s, const struct spec *spec, const struct job_record *j,
               const struct state_task *maps, uint32_t n_maps);
