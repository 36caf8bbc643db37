/* SPDX-License-Identifier: Apache-2.0 */
/*
 * job_snapshot.h - the snapshot of a job with `snapshot: yes`.
 *
 * The search for the inputs takes it. The write that starts the job, or an update of an incremental
 * one, puts it into the job's record, so all stages, workers and later coordinators read the same.
 * Whoever coordinates the job renews it. It is removed after the job (mr/work_dir.h) or the update.
 * One that a dead coordinator has taken and not recorded expires.
 * Errors are the codes of err.h.
 */
#pragma once

#include "cluster/client/snapshots.h"
#include "mr/service/coord/coord_impl.h"

/* Makes all write-back mounts send what they have logged so far. Blocks; any thread. */
NODISCARD int job_snapshot_recall_all(struct client *client, unsigned patience_ms,
                                      struct client_cancel *cancel);
/* Blocks for up to SNAPSHOT_TAKE_MS; any thread. -ERR_CANCELED; -ERR_BUSY: somebody has taken the last one
 * meanwhile; or -ERR_CONFIG with msg. */
NODISCARD int job_snapshot_take(struct client *client, const char *job, uint64_t epoch,
                                uint32_t uid, struct client_cancel *cancel,
                                struct snapshot_info *ret, struct errmsg *msg);
/* Puts it into j->rec, in memory. Number 0: there is none. */
void job_snapshot_adopt(struct coord *c, struct coord_job *j, const struct snapshot_info *s);

/* For c->renewals. */
GArray *job_snapshot_renewals(void);
/* Sends requests only once in a worker's lease. -ERR_NOT_FOUND: the snapshot is gone. */
NODISCARD int job_snapshot_renew(struct coord *c, uint64_t number, struct bytes name);

/* In each step of a job that has not ended: renews its snapshot, and fails the job if that is gone.
 * Removes that of a finished update. -ERR_FAILED: the record has changed, so look again. */
NODISCARD int job_snapshot_step(struct coord *c, struct coord_job *j);
