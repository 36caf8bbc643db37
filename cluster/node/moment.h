/* SPDX-License-Identifier: Apache-2.0 */
/*
 * moment.h - a consistent point-in-time view of all groups, for a backup (cluster/backup/moment.h).
 *
 *   1. HOLD, to the leader of each group. It stops logging new transactions and PREPAREs, but still
 *      decides, and sends and accepts outcomes. It replies `quiet` once nothing is prepared in its
 *      group, and no transaction that it coordinates is in progress.
 *   2. MARK, to each leader, when all are quiet. A leader that still has the same hold, in the same
 *      term, logs a KV_CMD_MOMENT and ends the hold. Each replica that applies this entry pins a view
 *      of its state exactly as of the entry (replica/pinned_view.h).
 *   3. KEEP asks which views a node has pinned, and keeps them pinned. READ reads their rows.
 *      It is BUSY while the next value is being repaired, and is answered by LOST if that has failed.
 *
 * A hold (hold.h) expires after HOLD_MS, and ends with the leadership. Taking a snapshot uses the
 * same steps 1 and 2 (snapshot/take.h).
 *
 * Why the views are consistent. Let T be a time at which all groups are held and quiet.
 *
 * - No write that was proposed after T precedes a group's MARK in the log. The leader of the MARK's
 *   term proposed none until the hold ended. No entry of an earlier term follows this leader's first
 *   entry, which was applied before it answered the HOLD.
 * - No write that was proposed before T follows the MARK. What this leader proposed before the hold
 *   precedes the MARK. A later leader has the MARK in its log, or else the MARK is never committed and
 *   there is no moment. So it was elected after the MARK, which is after T.
 * - So a write is in the moment if and only if it was proposed before T. A write that was acknowledged
 *   before another began was also proposed before it. Hence the order that backup/moment.h promises.
 * - A cross-group transaction commits with its DECIDE. If that was proposed before T, every
 *   participant had prepared by then, and being quiet at T it had logged the outcome. If it was
 *   proposed after T, no participant had prepared it at T, or it would not have been quiet; so all
 *   its entries for the transaction follow its MARK. No attempt spans T, or its coordinator would not
 *   have been quiet.
 * - A shard belongs to a group's view if the group serves it at the MARK, and has done so at least
 *   since the hold became quiet (moment_entry.until). So the group served it at T, and no other did.
 *   A shard that is changing owners belongs to no view, and the caller starts over.
 *
 * The proof does not depend on clocks. Administrators only.
 */
#pragma once

#include "cluster/node/hold.h"

/* Limits of one reply to READ, because other requests wait meanwhile. */
#define MOMENT_READ_ROWS  1024
#define MOMENT_READ_BYTES KIB(256)

/* For the table of serve.c. */
int serve_moment_hold(struct conn *c, uint64_t id, struct bytes body);
int serve_moment_mark(struct conn *c, uint64_t id, struct bytes body);
int serve_moment_keep(struct conn *c, uint64_t id, struct bytes body);
int serve_moment_read(struct conn *c, uint64_t id, struct bytes body);
int serve_moment_bodies(struct conn *c, uint64_t id, struct bytes body);
