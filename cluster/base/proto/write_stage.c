/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/base/proto/write_stage.h"

static const struct {
    const char *name, *reason;
} stages[WRITE_STAGES] = {
    [STAGE_SESSION] = {"session", "a group to learn of a new client"},
    [STAGE_NEW_LEADER] = {"new_leader", "a new leader to catch up"},
    [STAGE_DISK_READ] = {"disk_read", "a read from the disk"},
    [STAGE_WINDOW] = {"window", "the log to accept more large writes"},
    [STAGE_SHARD_MOVE] = {"shard_move", "a moving shard to be copied"},
    [STAGE_TURN] = {"turn", "another mount's turn at a file or lock"},
    [STAGE_INVALIDATION] = {"invalidation", "other mounts to drop what they have cached"},
    [STAGE_LOCK] = {"lock", "another transaction, a write-back mount or a snapshot"},
};

const char *write_stage_name(enum write_stage stage)
{
    return stages[stage].name;
}

const char *write_stage_reason(enum write_stage stage)
{
    return stages[stage].reason;
}
