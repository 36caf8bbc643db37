/* SPDX-License-Identifier: Apache-2.0 */
/*
 * check.h - comparing the replicas of a group while it serves (raftfsctl check).
 *
 * The leader logs a KV_CMD_CHECK; each replica that applies it keeps a view of its state as of that
 * entry (kv.h) and at once begins to hash it, shard by shard (kv/digest.h), CHECK_TICK_ROWS rows or
 * CHECK_TICK_BYTES a tick, so the loop is never held up for longer than a large apply. The asker
 * compares: it asks every node for its hashes. Where they differ, it asks for the hashes of ever
 * smaller ranges of the same state. It repeats each question until the answer is ready; the same
 * bytes are the same question.
 *
 * Views and hashes are in memory only. They go when nobody has asked for CHECK_KEEP_MS, when two
 * newer checks have begun, and with the state machine (restart, snapshot). If the state cannot be
 * read, the node answers with the error, and the replica is repaired (damage.h). Administrators only.
 */
#pragma once

#include "cluster/node/link/conn.h"
#include "cluster/node/replica/group.h"

#define CHECK_TICK_ROWS  2000
#define CHECK_TICK_BYTES MIB(1)
#define CHECK_KEEP_MS    60000
#define CHECK_JOBS_MAX   16 /* questions whose answers are kept or made; further ones hear BUSY */

extern const struct replica_part check_part;

/* CHECK and CHECK_ASK, for the table of serve.c. */
int serve_check(struct conn *c, uint64_t id, struct bytes body);
int serve_check_ask(struct conn *c, uint64_t id, struct bytes body);
