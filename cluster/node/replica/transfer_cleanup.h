/* SPDX-License-Identifier: Apache-2.0 */
/*
 * transfer_cleanup.h - removes what unfinished transfers leave on the disk (snapshot.h).
 *
 * The files that a follower has received (`partial/`, cluster/store/state/delta.h) wait for the next
 * transfer, however long that takes. They go when the log grows again, for then a leader's log
 * reaches this replica, and when the disk is short of space.
 */
#pragma once

#include "cluster/node/replica/group.h"

/* A transfer has stopped, and may have left files. */
void transfer_partial_left(struct group *g);
/* Removes them now, but those that came from node `keep` (0: none are kept). */
void transfer_partial_discard(struct group *g, raft_id keep);
void transfer_partial_house(struct group *g);
