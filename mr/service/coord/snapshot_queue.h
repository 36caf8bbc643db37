/* SPDX-License-Identifier: Apache-2.0 */
/*
 * snapshot_queue.h - jobs wait their turn for a snapshot, within their user's share (mr/own_snapshot.h).
 *
 * A job joins when it has nothing else to wait for, and holds nothing meanwhile, so there is no deadlock. Jobs are
 * admitted in the order of joining, but one whose user has too many lets others pass. The catalog tells who has
 * snapshots, so a new coordinator only loses the order, and begins with that of submission.
 * Called by the coordinator's thread.
 * Errors are the codes of err.h.
 */
#pragma once

#include "mr/service/coord/coord_impl.h"

struct snapshot_queue *snapshot_queue_create(void);
void snapshot_queue_destroy(struct snapshot_queue *q);

/* Joins the queue, or stays in it. 1: a snapshot is reserved for the job. 0: it waits. Or an error. */
NODISCARD int snapshot_queue_ask(struct coord *c, const struct coord_job *j);
bool snapshot_queue_has(const struct coord *c, const struct coord_job *j);
/* The job has its snapshot, or needs none. retry: it has lost a race for it, and keeps its place. */
void snapshot_queue_leave(struct coord *c, const struct coord_job *j, bool retry);
/* At the end of a turn: drops the jobs that did not ask, such as killed ones. */
void snapshot_queue_turn(struct coord *c);
