/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/node/write/path.h"
#include "cluster/node/txn/coordinate.h"
#include "cluster/node/txn/lock_queue.h"
#include "cluster/node/write/invalidate.h"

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
    [STAGE_INVALIDATION] = {.kinds = WRITE_TXN | WRITE_PREPARE | WRITE_FREEZE,
                            .admit = invalidate_admit,
                            .resume = RESUME_AT_NEXT},
    [STAGE_LOCK] = {.kinds = WRITE_TXN | WRITE_PREPARE | WRITE_FREEZE,
                    .admit = lock_and_propose,
                    .resume = RESUME_BY_STAGE,
                    .ends_with_conn = true},
};
