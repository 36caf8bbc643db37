/* SPDX-License-Identifier: Apache-2.0 */
/*
 * rebuild.h - a replica begins anew while the node runs, as it would after a crash, and perhaps with
 * another state store.
 *
 * First it *halts*: it is as silent as if its process had been stopped, and its core never runs
 * again. So its log keeps its start, whatever flush ends later. Then:
 *
 *   1. What the core holds (term, vote, entries) is logged again. Now the log on disk is the one in
 *      memory, and reaches back to both the old store and the new one.
 *   2. When that is durable, a job closes the store, exchanges it, and opens the new one.
 *   3. A new replica is made from that store and that log (group_open).
 *
 * A crash leaves the old store, the new one or none, and the log fits each of them (damage.h).
 *
 * The node's other replicas go on. If it is group 0's that is rebuilt, they may see its state go back
 * for a while, as they may after a restart; but they may then lack their own row in it.
 */
#pragma once

#include "cluster/node/replica/group.h"

enum rebuild_with {
    REBUILD_OWN,      /* the store that it has */
    REBUILD_RECEIVED, /* the one that a transfer has brought (snapshot_recv.h) */
    REBUILD_EMPTY,    /* none: the store is removed */
    /* The store is put aside, and the log is dropped. The new replica is a suspect with the old term
     * and vote, which its leader fills. */
    REBUILD_SUSPECT,
};

/* Fails the requests that wait. Not from inside the state machine. */
void rebuild_halt(struct group *g);
/* Halts the replica if need be. `index`: of the received state, which must reach the start of the
 * log in memory; else 0. */
void rebuild_begin(struct group *g, enum rebuild_with with, raft_index index);
/* After rebuild_begin: not all of the received store was read, so the new replica does that while it serves. */
void rebuild_verify_afterwards(struct group *g);
void rebuild_tick(struct node *n);
/* When the replica is destroyed. */
void rebuild_finish(struct group *g);

/* Logs again what a halted replica's core holds, so that older segments can go. */
void rebuild_log_again(struct group *g);
