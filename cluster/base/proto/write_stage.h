/* SPDX-License-Identifier: Apache-2.0 */
/*
 * write_stage.h - the stages at which a write can wait before its group's leader logs it, in the order in which it
 * passes them. cluster/node/write/README.md explains them. Pure.
 *
 * For each stage at which a write has waited since the node started, NODE_STATUS has four counters:
 *
 *   stage_NAME_waiting     the writes that wait there now
 *   stage_NAME_longest_ms  for how long the oldest of them has waited
 *   stage_NAME_waits       the waits that have begun
 *   stage_NAME_waited_ms   the total time of the waits that have ended
 *
 * Times are counted in whole ticks, so short waits show only in the sum of many.
 */
#pragma once

enum write_stage {
    STAGE_SESSION,
    STAGE_NEW_LEADER,
    STAGE_DISK_READ,
    STAGE_WINDOW,
    STAGE_SHARD_MOVE,
    STAGE_TURN,
    STAGE_INVALIDATION,
    STAGE_LOCK,
    WRITE_STAGES
};

const char *write_stage_name(enum write_stage stage); /* "disk_read"; scripts rely on these */
/* What a write waits for, to follow the words "waits for". */
const char *write_stage_reason(enum write_stage stage);
