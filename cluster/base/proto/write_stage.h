/* SPDX-License-Identifier: Apache-2.0 */
/*
 * write_stage.h - the stages at which a write can wait before its group's leader logs it, in the order in which it
 * passes them. cluster/node/write/README.md explains them. Pure.
 *
 * A node's status has counters for each stage (counters.h).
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
