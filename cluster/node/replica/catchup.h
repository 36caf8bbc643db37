/* SPDX-License-Identifier: Apache-2.0 */
/*
 * catchup.h - a member that lacks more than the leader has in memory is sent the log on disk.
 *
 * What is kept. With each heartbeat the leader works out the first entry that some member may still
 * need, and the heartbeat carries it to the followers, any of which may lead next. Every node
 * archives the segments from there on (store/wal/archive.h), within the limit that space.c sets. A node
 * that has just started keeps all that it finds until it hears a leader. Nothing is kept for a
 * member that is away and will be better off with a snapshot.
 *
 * What is read. The core asks for entries (raft_fetch), and a job reads them, one span of the log at a
 * time. A node has few such reads at once, and begins none while the link to the member has a long
 * queue, in which heartbeats would wait. If the log does not reach back far enough, is damaged, or is
 * much longer than the state, the core is told so and asks for a snapshot. That is checked for each read, so
 * a member that answers but falls ever further behind gets a snapshot, too.
 * Much longer means more than 128 MiB, and four times the size of the state.
 */
#pragma once

#include "cluster/node/part.h"

extern const struct replica_part catchup_part;

bool catchup_enabled(const struct node *n); /* node_config.log_share */
/* Lets the archive take so many bytes. */
void catchup_set_limit(struct node *n, uint64_t bytes);
/* From a ready: the answer comes in a later round. */
void catchup_fetch(struct group *g, const struct raft_fetch *f);
/* Has the log on disk all entries after this one, up to those in memory? */
bool catchup_reaches(const struct group *g, raft_index index);
