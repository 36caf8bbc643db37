/* SPDX-License-Identifier: Apache-2.0 */
/*
 * own_snapshot.h - the snapshots of jobs: their names, how many a user may have, and how the one that a job's
 * record names is found and removed.
 *
 * Its number is not enough. A backup has the record but no snapshots, and the restored cluster uses
 * the numbers again. The name has a random part, so both together identify it.
 */
#pragma once

#include "cluster/base/proto/snapshot.h"
#include "mr/state.h"

/* The names of this run's snapshots are this, and 8 hex digits: job-NAME-RUN-uUID-. g_free it. */
char *own_snapshot_prefix(struct bytes job, uint64_t epoch, uint32_t uid);

/* How the snapshots for jobs are taken up, as one user sees it. */
struct snapshot_share {
    unsigned taken, own; /* by all jobs; by the user's */
    unsigned free;
};
struct snapshot_share own_snapshot_share(const struct snapshot_catalog *c, uint32_t uid);
/* A user gets another one only while more are free than the user has. So one user gets half of them, and the last
 * one goes to a user who has none. If no job has one, waiting would not help. */
static inline bool snapshot_share_waits(struct snapshot_share s)
{
    return s.taken > 0 && s.free <= s.own;
}

/* -ERR_NOT_FOUND: it is gone. */
NODISCARD int own_snapshot_check(struct state *st, uint64_t number, struct bytes name);
/* 0 also if it is gone, or j has none. */
NODISCARD int own_snapshot_remove(struct state *st, const struct job_record *j);
