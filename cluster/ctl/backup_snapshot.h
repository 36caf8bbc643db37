/* SPDX-License-Identifier: Apache-2.0 */
/*
 * backup_snapshot.h - a snapshot that a backup takes for itself, to survive moves and restarts.
 *
 * It is a SNAPSHOT_JOB, so it expires if the process dies. A thread renews its lease. Nodes never remove a snapshot
 * to make space, so that thread also watches their disks, and removes it when one fills up. Its reads then fail.
 */
#pragma once

#include "cluster/client/snapshots.h"

struct backup_snapshot;

/* The client outlives it. Errors are those of snapshots_take. */
NODISCARD int backup_snapshot_create(struct client *c, struct backup_snapshot **ret,
                                     struct errmsg *msg);
/* Removes it, and warns on standard error if that fails. s may be NULL. */
void backup_snapshot_destroy(struct backup_snapshot *s);
DEFINE_CLEANUP(struct backup_snapshot *, backup_snapshot_destroy)

const struct snapshot_info *backup_snapshot_info(const struct backup_snapshot *s);
/* The node for whose disk it was given up; 0: it was not. */
uint32_t backup_snapshot_full_node(const struct backup_snapshot *s);
