/* SPDX-License-Identifier: Apache-2.0 */
/*
 * unsynced.h - gives errors where a guest's programs would see a lost write as data, or go on without a lost lock.
 *
 * The mount keeps the marks (fs/saved/marks.h), because a node may die, and serves other guests too. It records
 * which writes through each open file may be only in the node's memory. Before the kernel gets a reply that could
 * show their loss, it finds out what has become of them. They count as lost if the node no longer has the file
 * open, although an old node may have stored them.
 *
 * A file whose lock was lost with its handle gives EIO, also at open(2), until the kernel releases that handle.
 *
 * Any thread.
 */
#pragma once

#include "fs/fuse/relay/cache.h"

struct relay_unsynced;
struct unfinished_request;

/* All are borrowed; saved: as for relay_create. */
struct relay_unsynced *relay_unsynced_create(struct relay_nodes *nodes, struct relay_cache *cache,
                                             struct saved *saved);
void relay_unsynced_destroy(struct relay_unsynced *u);
/* Before the first request, for each one that an earlier process has left unanswered. */
void relay_unsynced_inherit(struct relay_unsynced *u, const struct unfinished_request *request);
struct marks *relay_unsynced_marks(const struct relay_unsynced *u); /* borrowed */
/* Whether writes or a rewrite through the handle may be unstored; whether the mount may have a lock on its file. */
bool relay_unsynced_has_writes(struct relay_unsynced *u, uint64_t handle);
bool relay_unsynced_may_be_locked(struct relay_unsynced *u, uint64_t handle);

/* relay_cache_ask, for each request of the kernel. -ERR_IO also if it fails because of a loss. */
NODISCARD int relay_unsynced_ask(struct relay_unsynced *u, struct relay_ask *a, struct buf **ret,
                                 struct bytes *ret_answer);
/* The user accepts all losses, as by an fsync of each file. a: the request for that, which is not sent. */
NODISCARD int relay_unsynced_resume(struct relay_unsynced *u, struct relay_ask *a);
/* Asks the node about the writes and rewrites that have been idle since the last call, so that a failover marks no
 * file that was stored long ago. Call it periodically. It waits for a node until `cancel` fires. */
void relay_unsynced_poll(struct relay_unsynced *u, struct client_cancel *cancel);
/* Has the node store the file's writes, unless that meets an outage. It waits for a node until `cancel` fires. */
void relay_unsynced_try_store(struct relay_unsynced *u, uint64_t ino, struct client_cancel *cancel);
/* Ends the marks that are due. Call it periodically; it sends no request. */
void relay_unsynced_expire(struct relay_unsynced *u);
