/* SPDX-License-Identifier: Apache-2.0 */
/*
 * snapshots.h - takes, lists and removes snapshots (base/proto/snapshot.h). Group 0's leader does the work.
 *
 * All calls block, need no session, and may be made from any thread. `cancel` and `msg` may be NULL; each
 * error has a message for a person. Errors of all calls:
 *
 *   -ERR_TIMEOUT    no answer in time. A change may still take effect.
 *   -ERR_CANCELED   the same, after client_cancel_fire
 *   -ERR_DENIED     the certificate is a guest's, or read-only (that may list)
 */
#pragma once

#include "cluster/base/proto/snapshot.h"
#include "cluster/client/client.h"

/* The snapshot has every write that was acknowledged before the call, and none that began after it. A
 * request that has to be repeated takes one snapshot. kind: SNAPSHOT_MANUAL or SNAPSHOT_JOB.
 * -ERR_INVALID: a bad name. -ERR_EXISTS. -ERR_TOO_BIG: too many. -ERR_NO_SPACE: a disk is nearly full.
 * -ERR_TIMEOUT also if some group was not ready for SNAPSHOT_TAKE_MS. */
NODISCARD int snapshots_take(struct client *c, const char *name, enum snapshot_kind kind,
                             struct client_cancel *cancel, struct snapshot_info *ret,
                             struct errmsg *msg);

/* The catalog, linearizable. deadline_ms 0: no deadline. */
NODISCARD int snapshots_list(struct client *c, unsigned deadline_ms, struct client_cancel *cancel,
                             struct snapshot_catalog *ret, struct errmsg *msg);

/* 0 also if it is gone already. Reads of it fail within seconds, and its space follows.
 * -ERR_DENIED also for a scheduled one, unless the certificate is an administrator's. */
NODISCARD int snapshots_remove(struct client *c, uint64_t number, struct client_cancel *cancel,
                               struct errmsg *msg);

/* A job's snapshot stays for another SNAPSHOT_JOB_LEASE_MS. -ERR_NOT_FOUND: it has expired, or was
 * removed. */
NODISCARD int snapshots_renew(struct client *c, uint64_t number, struct client_cancel *cancel,
                              struct errmsg *msg);

/* At most so many bytes would be freed on each replica if these n <= SNAPSHOTS_MAX snapshots were removed.
 * It reads the keys of all old values, so it may take long. */
NODISCARD int snapshots_usage(struct client *c, const uint64_t *numbers, unsigned n,
                              struct client_cancel *cancel, uint64_t *ret_bytes,
                              struct errmsg *msg);

/* One piece of what snapshots hold in a shard. `ret` lies in the arena. It needs LEVEL_11. */
NODISCARD int snapshots_history(struct client *c, const struct msg_history_list *request,
                                struct arena *a, struct msg_history_sums *ret, struct errmsg *msg);
