/* SPDX-License-Identifier: Apache-2.0 */
/*
 * quarantine.h - stops a node whose data directory must not take part in the cluster any more.
 *
 * An empty file in the directory keeps the node from starting again. A service manager restarts a
 * node within seconds, and the evidence may be gone by then: the member that refused it may be down,
 * and a restarted replica no longer knows how much of its log was committed.
 */
#pragma once

#include "cluster/node/node.h"

enum quarantine_reason {
    QUARANTINE_REFUSED,  /* The directory is new, and a member knows the node with another one. */
    QUARANTINE_DIVERGED, /* A leader has contradicted an entry that is committed here. */
};

/* Writes the file, and ends the node through env.on_removed. Runs on the node's thread. */
void quarantine_enter(struct node *n, enum quarantine_reason reason);
/* The host calls this from env.on_removed, just before it exits. If the directory was refused, its
 * files move to refused.d/INCARNATION, or they would mix with those of the real directory when that
 * is copied over it. It stays refused until such a copy; after an error, also beyond that. */
NODISCARD int quarantine_set_aside(struct disk *d, const char *data_dir, uint64_t incarnation,
                                   struct errmsg *msg);
/* The host calls this before node_create. -ERR_WRONG_CLUSTER, with advice: it must not start. */
NODISCARD int quarantine_check(struct disk *d, const char *data_dir, uint32_t node,
                               struct errmsg *msg);
