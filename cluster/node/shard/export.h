/* SPDX-License-Identifier: Apache-2.0 */
/*
 * export.h - shards that leave a group: what its leader does by itself. The new owner's leader
 * drives the move and asks for all else (import.h).
 *
 * This leader
 *   - reads the pieces;
 *   - opens a shard again that was closed and then left alone: its new owner is dead, and
 *     transactions over several groups wait for the shard;
 *   - keeps shards when an operator takes their moves back (RECALL, kv/meta/configs.h), because the new
 *     owner may be dead: it logs KEEP for each shard that was not handed over yet, and tells
 *     group 0 (KEPT) until group 0 has applied that.
 */
#pragma once

#include "cluster/node/link/conn.h"
#include "cluster/node/replica/group.h"

extern const struct replica_part export_part;

/* The group serves nothing any more, but some participant has not heard what it decided. Its last
 * shard is not deleted before, for a group without shards may be given up (replicas_of_node). */
bool exports_last_words(const struct group *g);
size_t piece_bytes(const struct msg_shard_piece *p); /* of its rows */

/* SHARD_STREAM, for the table of serve.c: serve_shard_stream parks it for a read point, and
 * read_shard_stream answers it then. */
NODISCARD int serve_shard_stream(struct conn *c, uint64_t id, struct bytes body);
void read_shard_stream(struct group *g, struct request *r, const struct raft_read *read);
