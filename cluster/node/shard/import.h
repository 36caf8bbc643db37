/* SPDX-License-Identifier: Apache-2.0 */
/*
 * import.h - shards that come to a group. The new owner's leader drives the whole move, with all of
 * its steps at both groups.
 *
 * Group 0's configuration says what is to come, and every node has a replica of it. How far a move
 * is stands in the state of the shard here (kv/shard/shards.h), so any leader goes on where the one
 * before it stopped; only how close the end is, is in memory. Each step is an entry of one of the
 * groups. It may be logged twice, and is refused when it comes too late.
 *
 *   BEGIN     at the old owner, which goes on serving. Then, piece by piece, a pull there and STAGE
 *             here, until a pass over what was written meanwhile was short (write_throttle.h sees to it
 *             that most often one is), or until the 32nd pass.
 *   CLOSE     at the old owner: no new transactions over several groups. A move of the planner goes on
 *             copying instead while a voter of this group is down or behind.
 *   FREEZE    at the old owner, once the last of these transactions has ended: from here nobody
 *             serves the shard. If one does not end, for its coordinator is dead, the shard is
 *             opened again (BEGIN) and closed later.
 *   the rest  The last pieces come; and the live sessions, if the old owner knows them better, or
 *             if this group had no shards when some ended (fence_reaches).
 *   INSTALL   here: the shard is served.
 *   DELETE    at the old owner until nothing is left there. (The last shard of a group waits until
 *             all have heard what that group decided.) Then MOVED at group 0.
 *
 * import_copy.h does the copying. Both that and the deleting leave clients their time (replica/pace.h).
 *
 * What comes must leave the log its room (space.h), so on a disk that is nearly full it waits, unless the
 * shard is frozen.
 *
 * A move that cannot go on tries again, for ever: group 0's configuration demands it, and no shard
 * is lost on the way. If an operator takes the move back (export.h), what was staged here is
 * dropped, also if this group was dead meanwhile. Bounded: IMPORTS_MAX shards at once per group,
 * a window of pieces in memory. Moves that wait for an old owner that does not answer hold up no
 * others.
 */
#pragma once

#include "cluster/node/replica/group.h"

extern const struct replica_part import_part;

/* The shards that are coming, and how far each is. */
void imports_status(const struct imports *t, struct arena *a, struct group_status *ret);
