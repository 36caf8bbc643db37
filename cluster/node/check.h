/* SPDX-License-Identifier: Apache-2.0 */
/*
 * check.h - comparing the replicas of a group while it serves (raftfsctl check).
 *
 * The leader logs a KV_CMD_CHECK. Each replica that applies it keeps a view of its state as of that
 * entry, and at once begins to hash it, shard by shard (kv/digest.h, replica/background_read.h). The
 * asker compares: it asks every node for its hashes. Where they differ, it asks for the hashes of
 * ever smaller ranges of the same state. It repeats each question until the answer is ready; the same
 * bytes are the same question. Until then the answer has one piece, with the shard that the hashing has
 * reached and its bytes so far.
 *
 * A node reads only while it is asked: it pauses after CHECK_PAUSE_MS without a question, and at once
 * when the asker's connection ends. Views and hashes are in memory only. They go CHECK_KEEP_MS after
 * the last question, or CHECK_GRACE_MS after the end of its connection if the shards are not all hashed;
 * when CHECK_STATES_MAX newer checks have begun; and with the store (restart, state transfer). If the
 * state cannot be read, the node answers with the error, and the replica is repaired (damage.h).
 * Administrators only.
 */
#pragma once

#include "cluster/node/link/conn.h"
#include "cluster/node/replica/group.h"

#define CHECK_PAUSE_MS   5000
#define CHECK_KEEP_MS    60000
#define CHECK_GRACE_MS   5000 /* for an asker that connects again */
#define CHECK_STATES_MAX 2
#define CHECK_JOBS_MAX   16 /* questions about a state that are kept; further ones hear BUSY */

extern const struct replica_part check_part;

/* CHECK and CHECK_ASK, for the table of serve.c. */
int serve_check(struct conn *c, uint64_t id, struct bytes body);
int serve_check_ask(struct conn *c, uint64_t id, struct bytes body);
