/* SPDX-License-Identifier: Apache-2.0 */
/*
 * snapshot_owners.h - whose files the snapshots hold, for `raftfsctl snapshot usage`.
 *
 * It only reads, so it works on full disks. It takes one pass over the old values, however many snapshots there are.
 * Memory grows with the number of owners, not of files.
 */
#pragma once

#include "cluster/client/snapshots.h"

#define OWNER_UNKNOWN UINT32_MAX /* of keys that belong to no file */

struct snapshot_owner {
    uint32_t uid;
    uint64_t bytes; /* as in snapshots_usage */
    /* Each old value counts for the newest snapshot that has it. This one has most of the owner's bytes. */
    uint64_t snapshot;
};

/* Appends struct snapshot_owner to `ret`, largest first. Snapshots that are removed meanwhile are left out, and
 * deleted from `catalog`. It needs LEVEL_11. Errors have a text. */
NODISCARD int snapshot_owners(struct client *c, struct snapshot_catalog *catalog, GArray *ret,
                              struct errmsg *msg);
