/* SPDX-License-Identifier: Apache-2.0 */
/*
 * assign.h - which worker gets which waiting task: pure.
 *
 * A map task is best run where its input lies: the record names those nodes. First each task gets a
 * free slot at one of them, then the others get any: a slot never waits for a busy node, because to
 * read a split over the network takes less time than to map one. But a worker that was just called
 * and has not answered yet is waited for, if the task is near it and near no free one: else the
 * first to answer would take everything.
 *
 * A node on which commands fail at once always has free slots. So a task does not return to where it
 * failed while there are others, though they be busy, and a job avoids a node that fails its tasks.
 * A task that has deferred items waits for any node that has not tried them, because otherwise they are skipped.
 */
#pragma once

#include "fs/volume.h"
#include "mr/state.h"

struct assign_worker {
    uint32_t node;
    uint64_t incarnation;
    uint32_t running; /* tasks */
    uint32_t free;    /* slots */
    bool called;      /* may answer any moment; gets nothing yet */
    bool silent;      /* It has not answered in time, but is not known to be dead. It has no free slots. */
    bool bad;         /* for the tasks of one phase: they fail there */
};

/* Sets `bad` of each worker by what has become of these tasks there. */
void assign_judge(const struct state_task *t, uint32_t n, struct assign_worker *w,
                  unsigned n_workers);
/* Starts up to `most` attempts of tasks that wait, marks these as begun and changed, and takes the
 * slots. Returns how many. */
uint32_t assign_tasks(struct state_task *t, uint32_t n, struct assign_worker *w, unsigned n_workers,
                      uint32_t most, uint64_t now_ns);
/* Makes `near` the nodes that hold more than half of the task's bytes, the most first. */
void assign_near(struct task_record *t, const struct volume_holders *h);
