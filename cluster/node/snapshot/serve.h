/* SPDX-License-Identifier: Apache-2.0 */
/*
 * serve.h - what group 0's leader does with the catalog of snapshots (cluster/base/proto/snapshot.h).
 *
 * It answers TAKE, LIST, REMOVE and RENEW, each at a read point, and takes the snapshots in the order of
 * their requests (take.h). Once a second it also
 *
 *   - ends an attempt that nobody pursues any more, so that its marks are dropped;
 *   - removes the snapshots of jobs that were not renewed. It keeps the times in memory, so a new leader
 *     gives each a whole SNAPSHOT_JOB_LEASE_MS;
 *   - follows the schedule (schedule.h), and records why it cannot.
 *
 * A read-only certificate may only list. Only an administrator may remove a scheduled snapshot, so that a
 * client machine that was taken over cannot destroy it. Nobody may take one.
 */
#pragma once

#include "cluster/node/link/request.h"
#include "cluster/node/replica/group.h"

extern const struct replica_part snapshot_server_part;

/* For the table of serve.c. */
NODISCARD int serve_snapshot_take(struct conn *c, uint64_t id, struct bytes body);
NODISCARD int serve_snapshot_list(struct conn *c, uint64_t id, struct bytes body);
NODISCARD int serve_snapshot_remove(struct conn *c, uint64_t id, struct bytes body);
NODISCARD int serve_snapshot_renew(struct conn *c, uint64_t id, struct bytes body);
void read_snapshot_take(struct group *g, struct request *r, const struct raft_read *read);
void read_snapshot_list(struct group *g, struct request *r, const struct raft_read *read);
void read_snapshot_remove(struct group *g, struct request *r, const struct raft_read *read);
void read_snapshot_renew(struct group *g, struct request *r, const struct raft_read *read);
