/* SPDX-License-Identifier: Apache-2.0 */
/*
 * cache.h - answers a guest's requests from memory where the node would give the same answer.
 *
 * It keeps the names and attributes of directories, the pages that the kernel has fetched for mappings, and what it has
 * fetched ahead of sequential readers and of walks. It uses them only under a lease, during which the node delays changes,
 * or after the node has confirmed them for this very request. The kernel is told nothing of this, and asks each time.
 *
 * Nothing is kept for O_DIRECT, or of a file that is locked or open for writing here. A file that
 * was opened ahead may stay open on the node for a second, or for a minute if the connection breaks
 * or this process crashes, and so keeps its space if it is removed meanwhile.
 *
 * Any thread. Errors are the codes of err.h.
 */
#pragma once

#include "fs/fuse/relay/failover.h"

#define RELAY_PAGES_BYTES     MIB(48)
#define RELAY_READAHEAD_BYTES MIB(16) /* for all readers together */
#define RELAY_WALKS_BYTES     MIB(16) /* of small files */

struct relay_cache;

/* nodes is borrowed. */
struct relay_cache *relay_cache_create(struct relay_nodes *nodes);
void relay_cache_destroy(struct relay_cache *c);
/* From now on it also keeps file data, and reads at most so many bytes ahead. That is only for a kernel that sends
 * each read(2): any other has a page cache, and reads ahead itself. */
void relay_cache_keep_data(struct relay_cache *c, size_t readahead);

/* relay_nodes_ask. Each request of a program must pass here, because the mount's own changes end its leases.
 * only_reads: the mount has no writer, lock or mark of the file of this READ. An answer from memory has no
 * guest_file_state. */
NODISCARD int relay_cache_ask(struct relay_cache *c, struct relay_ask *a, bool only_reads,
                              struct buf **ret, struct bytes *ret_answer);
/* So many lookups of the inode are to be forgotten. Returns how many of them the node has counted. */
uint64_t relay_cache_forget(struct relay_cache *c, uint64_t ino, uint64_t lookups);
/* Tells the node of the lookups and handles that walks have left over. Call it periodically. */
void relay_cache_return_unused(struct relay_cache *c);
/* The same, but it first gives up its leases. It does so by itself before the mount leaves a node. */
void relay_cache_return_all(struct relay_cache *c);
/* Frees data that has been unused for long; true if there was any. Call it periodically; it sends no request. */
bool relay_cache_expire(struct relay_cache *c);
