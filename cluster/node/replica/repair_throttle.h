/* SPDX-License-Identifier: Apache-2.0 */
/*
 * repair_throttle.h - a repair that does not gain on the writers slows them until it ends.
 *
 * A repair lasts from the start of a member's state transfer until that member is ready (readiness.h).
 * Each second the leader compares what the member has received with what the group has logged. After
 * some seconds without a gain, the group may log only half of what the member receives. Further writes
 * are BUSY, large ones first, until the writers have stayed below that for a while. Nobody waits for a
 * member that receives nothing, or that only lags.
 */
#pragma once

#include "cluster/node/part.h"

extern const struct replica_part repair_throttle_part;

/* Is a member being repaired, and has it received data in the last second? */
bool repair_throttle_sees_progress(const struct group *g);
/* Are writers slowed for this member? */
bool repair_throttle_is_for(const struct group *g, raft_id id);
/* May the leader log a write of so many bytes now? If so, they are counted. */
bool repair_throttle_admits(const struct group *g, uint64_t bytes);
