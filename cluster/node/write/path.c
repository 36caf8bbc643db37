/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/node/write/path.h"
#include "cluster/node/txn/coordinate.h"
#include "cluster/node/txn/lock_queue.h"
#include "cluster/node/write/invalidate.h"
#include "cluster/node/write/turn.h"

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
