/* SPDX-License-Identifier: Apache-2.0 */
/*
 * write_queue.h - large writes wait outside the log while links or disks are busy.
 *
 * Entries commit in order, so a small write waits for all that is in the log before it. Each leader
 * therefore bounds the uncommitted bytes of large entries by a window (base/net/delay_window.h). Further
 * large writes wait in memory, where each session gets an equal share of bytes. Small writes pass them.
 *
 * Bytes count from proposal to commit, so a write that awaits a lock, a mount or another group holds up
 * nobody. A write waits here once, and is then served as if it had just come. The queue ends with the
 * leadership.
 */
#pragma once

#include "cluster/node/write/stage.h"

#define LARGE_WRITE_BYTES     KIB(64)
#define WRITE_QUEUE_BYTES_MAX MIB(96) /* of all groups of a node */

extern const struct replica_part write_queue_part;

/* A write waits in place of its earlier copy, if there is one. -ERR_BUSY: it is a write-back batch that would delay
 * a transfer of the leadership. */
stage_fn write_queue_admit;
/* Resumes the writes that fit into the window. Call it before a round collects: one may belong to another
 * group by now. */
void write_queues_release(struct node *n);
