/* SPDX-License-Identifier: Apache-2.0 */
/*
 * cluster_mounts.h - finds where this machine has mounted the node's own cluster. Thread-safe.
 *
 * The mount table does not name a mount's cluster, so each mount is asked, again whenever that table
 * has changed. One that does not answer keeps its last answer, if it has given any. Only the mounts of
 * root and of the node's user count: another user could mount anything under the name of raftfs.
 */
#pragma once

#include "mr/service/worker/fork_server.h"

struct cluster_mounts;

/* With the cluster 0, it finds none. */
struct cluster_mounts *cluster_mounts_create(uint64_t cluster);
void cluster_mounts_destroy(struct cluster_mounts *m);
/* Adds their paths, for g_free, and returns NULL. It waits some seconds at most. If `commands` should wait longer for a
 * mount (late_mounts.h), it adds none, and returns that path; g_free. */
char *cluster_mounts_list(struct cluster_mounts *m, struct fork_server *server,
                          const char *commands, GPtrArray *paths);
