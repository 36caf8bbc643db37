/* SPDX-License-Identifier: Apache-2.0 */
/*
 * take.h - group 0's leader takes one snapshot at a time. An attempt has five steps, and each asks all
 * groups that may have shards at once:
 *
 *   1. PROBE     Every group has a leader with disk space, and no shard is between two groups. So an
 *                attempt that cannot succeed delays no writer and logs nothing.
 *   2. BEGIN     is logged in group 0, with a new number: the marks of an earlier attempt are of another
 *                moment.
 *   3. HOLD      until every group is quiet (../hold.h).
 *   4. MARK      Each leader logs the marks, and its writes go on. The answer names the marked shards.
 *   5. COMPLETE  is logged in group 0, if every shard was named exactly once.
 *
 * ../moment.h shows that the marks are of one moment. Writers wait from 3 to 4: one round trip, plus the
 * time that transactions across groups need to finish. The first attempt allows those little time, and
 * each further one more. Any error ends the attempt and releases the holds; reclaim.h drops its marks.
 *
 * After each hold the writers get four times as long without one.
 */
#pragma once

#include "cluster/base/proto/snapshot.h"
#include "cluster/node/replica/group.h"

struct taker;

/* err 0: `s` is in the catalog. Otherwise `why` is for a person: -ERR_NO_SPACE, -ERR_TIMEOUT, or an error
 * of snapshot_may_add. It may start the next snapshot. */
typedef void take_done(void *ctx, int err, const struct snapshot_info *s, const char *why);

struct taker *taker_create(struct group *g0, take_done *done, void *ctx);
/* Gives up a snapshot that is being taken, without calling `done`. It may still be completed. Holds
 * that are not released end by themselves. */
void taker_destroy(struct taker *t, bool release_holds);

/* One at a time. `want` has nonce, kind and name; a scheduled snapshot is named after its time. An attempt
 * that fails after the tick `deadline` is the last, and none begins before not_before_ms of the monotonic clock.
 * `done` is not called from here. */
void taker_start(struct taker *t, const struct snapshot_info *want, uint64_t not_before_ms,
                 uint64_t deadline);
void taker_tick(struct taker *t);
