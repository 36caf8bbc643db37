/* SPDX-License-Identifier: Apache-2.0 */
/*
 * compact.h - when the state store is flushed and how far the log is cut.
 *
 * The log is also the state store's log, so it may be cut only up to the applied index of the last
 * flush that completed. The store is flushed after each flush_log_bytes of applied log, when this
 * group alone keeps old segments alive, when the members have changed, and when the group has been
 * nearly idle for 10 s. Then the log on disk is cut at that index. The log in memory is cut a little behind it
 * (node_config.log_keep_*). Members that lack older entries get them from the disk (catchup.h).
 */
#pragma once

#include "cluster/node/replica/group.h"

/* Counts payload bytes that were just applied, up to g->applied. */
void compact_applied(struct group *g, uint64_t payload);
/* Starts a flush that is due, finishes one that is done. Not between collect and apply. */
void compact_poll(struct group *g);
/* At each housekeeping: has the store flushed if it wants that, so that deleted data gives its
 * space back though little is written; or if the group has become idle. */
void compact_house(struct group *g);
bool compact_has_work(const struct group *g);
/* The store was closed and opened again: no flush is under way. */
void compact_reopened(struct group *g);
/* Logs the entries that are not applied once more, so that old segments can go. For a group that
 * keeps these alive though all that it has applied is flushed: without a majority it can never cut
 * off what it could not commit. Also for a halted one (rebuild.h), which flushes nothing. */
void compact_log_again(struct group *g);
/* About how many bytes of the group's log come after this entry: what a member lacks that has the
 * log up to it. Extrapolated where the log does not reach back so far. */
uint64_t compact_bytes_after(const struct group *g, raft_index index);
/* Could a member that has the log up to this entry go on from the log, without a snapshot? */
bool compact_log_reaches(const struct group *g, raft_index index);
/* A snapshot replaced the state: nothing of the old log counts. */
void compact_reset(struct group *g);
