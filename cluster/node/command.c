/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/node/command.h"
#include "cluster/node/shard/export.h"
#include "cluster/node/txn/lock_queue.h"
#include "cluster/node/write/stage.h"

static bool for_members(unsigned cmd)
{
    switch (cmd) {
    case KV_CMD_PREPARE:
    case KV_CMD_OUTCOME:
    case KV_CMD_FORGET:
    case KV_CMD_MOVE_BEGIN:
    case KV_CMD_MOVE_CLOSE:
    case KV_CMD_MOVE_FREEZE:
    case KV_CMD_MOVE_DELETE:
    case KV_CMD_SESSION_SET:
    case KV_CMD_SESSION_SETS:
    case KV_CMD_SESSION_CLOSE: /* of a holder that does not return a delegation */
    case KV_CMD_SESSION_TIME_OUT:
    case KV_CMD_MOVED:
    case KV_CMD_KEPT:
    case KV_CMD_HELD:
        return true;
    default:
        return false;
    }
}

int serve_group_command(struct conn *c, uint64_t id, struct bytes body)
{
    struct write_request w = {.conn = c, .id = id, .type = MSG_group_command, .body = body};
    if (!write_request_decode(&w, &c->node->scratch))
        return MALFORMED;
    const struct msg_group_command m = w.command;
    if (!for_members(m.cmd))
        return -ERR_INVALID;
    struct group *g = group_asked(c, id, m.gid);
    if (!g)
        return 0;
    /* A new leader's state may lag behind the group's until its term's first entry is applied. */
    if (!group_is_leader(g) || !g->leading) {
        group_refuse(g, c, id);
        return 0;
    }
    if (w.kind != WRITE_NONE)
        return stages_run(g, &w, STAGE_SESSION);
    if (m.cmd == KV_CMD_MOVE_DELETE && exports_last_words(g))
        return -ERR_TIMEOUT; /* as if this group was away: other moves do not wait (import.c) */
    if (m.cmd == KV_CMD_OUTCOME)
        lock_queue_outcome(g->stages->lock_queue, m.body);
    return group_propose_for(g, c, id, (enum kv_command)m.cmd, m.body);
}
