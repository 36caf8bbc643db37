/* SPDX-License-Identifier: Apache-2.0 */
/*
 * write_queue.h - large writes wait outside the log while links or disks are busy.
 *
 * Entries commit in order, so a small write waits for all that is in the log before it. Each leader
 * therefore bounds the uncommitted bytes of large entries by a window (base/net/delay_window.h). Further
 * large writes wait in memory, where sessions take turns by bytes. Small writes pass them.
 *
 * Bytes count from proposal to commit, so a write that awaits a lock, a mount or another group holds up
 * nobody. A write waits here once, and is then served as if it had just come. The queue ends with the
 * leadership.
 */
#pragma once

#include "cluster/node/write/stage.h"

#define LARGE_WRITE_BYTES     KIB(64)
#define WRITE_QUEUE_BYTES_MAX MIB(96) /* of all groups of a node */
#define WRITE_QUEUED          1

extern const struct replica_part write_queue_part;

/* For a leader; t is decoded from body. 0: the write goes on now. WRITE_QUEUED: it waits, in place of an
 * earlier copy if there is one. -ERR_BUSY: too much waits, or it is a write-back batch that would delay a hand-over. */
NODISCARD int write_queue_admit(struct group *g, struct conn *c, uint64_t id,
                                const struct msg_txn *t, struct bytes body);
/* Serves the writes whose turn has come. Call it before a round collects: one may belong to another
 * group by now. */
void write_queues_release(struct node *n);
