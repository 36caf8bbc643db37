/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/node/write/path.h"
#include "cluster/base/proto/delegation.h"
#include "cluster/kv/snapshot/clone.h"
#include "cluster/node/fence.h"
#include "cluster/node/member/membership.h"
#include "cluster/node/replica/cold_read.h"
#include "cluster/node/replica/damaged_inputs.h"
#include "cluster/node/replica/space.h"
#include "cluster/node/replica/upkeep.h"
#include "cluster/node/shard/write_throttle.h"
#include "cluster/node/txn/coordinate.h"
#include "cluster/node/txn/lock_queue.h"
#include "cluster/node/write/invalidate.h"
#include "cluster/node/write/new_leader.h"
#include "cluster/node/write/turn.h"
#include "cluster/node/write/write_queue.h"

/* A client sends a write again if it misses the answer. A kept result is final, so it needs no read point. */
static int answer_if_applied(struct group *g, struct write_request *w)
{
    struct bytes result;
    const int kept =
        kv_try_result(g->kv, cold_read_prefetch(g), &w->txn, &g->node->scratch, &result);
    if (kept == STORE_MISS)
        return cold_read_park_write(g, w);
    if (!kept)
        return 0;
    struct request reply_to = {.node = g->node, .token = w->conn->token, .id = w->id};
    request_answer(&reply_to, MSG_txn_reply, result);
    return STAGE_TAKEN;
}

/* Answers BUSY while background work must catch up, however much space there is. */
static int check_backpressure(struct group *g, const struct msg_txn *t)
{
    struct node_counters *c = &g->node->counters;
    switch (upkeep_backpressure(g, space_bytes_written(t))) {
    case BACKPRESSURE_NONE:
        return 0;
    case BACKPRESSURE_GC:
        c->writes_busy_gc++;
        break;
    case BACKPRESSURE_STORE:
        c->writes_busy_store++;
        break;
    case BACKPRESSURE_REPAIR:
        c->writes_busy_repair++;
        break;
    }
    return -ERR_BUSY;
}

static int check_space(struct group *g, const struct write_request *w)
{
    const struct msg_txn *t = &w->txn;
    const bool is_prepare = w->kind == WRITE_PREPARE;
    const bool is_owed = is_prepare ? w->command.wait & PREPARE_OF_BATCH : delegation_is_used(t);
    return is_owed ? space_check_owed(g, t) : space_check(g, t, is_prepare);
}

/* A TAKE for which there is no space is logged all the same, as one that fails: an earlier copy may be in the log,
 * and both must have the same result. */
static void make_take_fail(struct write_request *w, struct arena *a)
{
    CLEANUP(enc_finish) struct enc refused = {0};
    w->txn.writes[0].arg = DELEGATION_TAKE_REFUSED;
    w->txn.writes[0].value = BYTES_NONE;
    enc_txn(&refused, &w->txn);
    w->body = arena_copy(a, enc_view(&refused));
}

/* Refuses a write that needs a damaged value, meets back-pressure, or needs more space than there is. This follows
 * STAGE_WINDOW because it charges the space, which must happen shortly before the write is logged. */
static int check_admissible(struct group *g, struct write_request *w)
{
    if (w->kind == WRITE_FREEZE)
        return 0;
    int err =
        w->kind == WRITE_PREPARE ? kv_check(g->kv, &w->txn) : 0; /* serve_txn has checked a TXN */
    if (err == 0)
        err = inputs_check(g, &w->txn);
    if (err == 0)
        err = check_backpressure(g, &w->txn);
    if (err == 0)
        err = check_space(g, w);
    if (err < 0)
        return err == STORE_MISS ? cold_read_park_write(g, w) : err;
    if (w->kind == WRITE_TXN && delegation_is_take(&w->txn) && space_is_short(g->node))
        make_take_fail(w, &g->node->scratch);
    return 0;
}

/* From here on a write keeps one request until it is answered. That of a TXN gets its body only if it must wait. */
static int create_request(struct group *g, struct write_request *w)
{
    struct node *n = g->node;
    const bool is_txn = w->kind == WRITE_TXN;
    w->request = request_create(n, w->conn, w->id, w->type, is_txn ? BYTES_NONE : w->body);
    if (!w->request)
        return -ERR_BUSY;
    w->request->gid = g->gid;
    w->request->time = is_txn ? &n->times.write : NULL;
    return 0;
}

/* Each of these takes the request over. A FREEZE needs no locks. */
static int lock_and_propose(struct group *g, struct write_request *w)
{
    if (w->kind == WRITE_FREEZE)
        (void)group_propose(g, KV_CMD_MOVE_FREEZE, w->command.body, w->request);
    else if (w->kind == WRITE_PREPARE)
        lock_queue_prepare(g, w->request);
    else if (kv_serves(g->kv, &w->txn))
        lock_queue_txn(g, w->request, &w->txn, w->body);
    else
        coordinate(g, w->request, &w->txn, w->body);
    return STAGE_TAKEN;
}

/* --- the table -------------------------------------------------------------------------------- */

const struct stage write_stages[WRITE_STAGES] = {
    [STAGE_SESSION] = {.kinds = WRITE_TXN | WRITE_PREPARE,
                       .admit = fence_admit,
                       .resume = RESUME_AT_START,
                       .parked_max = 4096,
                       .patience_ms = 2000}, /* as long as a coordinator would try */
    [STAGE_NEW_LEADER] = {.kinds = WRITE_TXN,
                          .admit = new_leader_admit,
                          .resume = RESUME_AT_START,
                          .parked_max = 4096},
    [STAGE_DISK_READ] = {.kinds = WRITE_TXN,
                         .admit = answer_if_applied,
                         .resume = RESUME_AT_START,
                         .ends_with_conn = true},
    [STAGE_WINDOW] = {.kinds = WRITE_TXN,
                      .admit = write_queue_admit,
                      .resume = RESUME_AT_START,
                      .waits_once = true,
                      .ends_with_conn = true,
                      .bytes_max = WRITE_QUEUE_BYTES_MAX},
    [STAGE_SHARD_MOVE] = {.before = check_admissible,
                          .kinds = WRITE_TXN,
                          .admit = throttle_admit,
                          .resume = RESUME_AT_START,
                          .is_optional = true,
                          .patience_ms = 1000},
    [STAGE_TURN] = {.before = create_request,
                    .kinds = WRITE_TXN | WRITE_PREPARE,
                    .admit = turn_admit,
                    .resume = RESUME_AT_NEXT,
                    .is_optional = true},
    [STAGE_INVALIDATION] = {.kinds = WRITE_TXN | WRITE_PREPARE | WRITE_FREEZE,
                            .admit = invalidate_admit,
                            .resume = RESUME_AT_NEXT},
    [STAGE_LOCK] = {.kinds = WRITE_TXN | WRITE_PREPARE | WRITE_FREEZE,
                    .admit = lock_and_propose,
                    .resume = RESUME_BY_STAGE,
                    .ends_with_conn = true},
};
