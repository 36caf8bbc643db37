/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/node/snapshot/mark.h"

#include "cluster/node/hold.h"
#include "cluster/node/link/request.h"
#include "cluster/node/replica/space.h"
#include "cluster/node/snapshot/reclaim.h"

int serve_snapshot_probe(struct conn *c, uint64_t id, struct bytes body)
{
    struct node *n = c->node;
    struct msg_snapshot_probe m;
    if (dec_snapshot_probe(body, &n->scratch, &m) < 0)
        return MALFORMED;
    struct group *g = hold_led_group(c, id, m.gid);
    if (!g)
        return 0;
    const struct msg_snapshot_ready reply = {.shards = (uint16_t)kv_shards_served(g->kv)};
    if (reply.shards > 0 && space_is_short(n))
        return -ERR_NO_SPACE;
    CONN_ANSWER(n, c->token, snapshot_ready, id, &reply);
    return 0;
}

int serve_snapshot_hold(struct conn *c, uint64_t id, struct bytes body)
{
    struct msg_snapshot_hold m;
    if (dec_snapshot_hold(body, &c->node->scratch, &m) < 0)
        return MALFORMED;
    const struct hold_owner owner = {HOLD_FOR_SNAPSHOT, m.number};
    struct group *g = hold_led_group(c, id, m.gid);
    if (!g)
        return 0;
    if (m.release) {
        hold_release(g, owner);
        conn_answer_status(c->node, c->token, id, 0, 0, NULL);
        return 0;
    }
    int err = hold_begin(g, owner);
    return err < 0 ? err : hold_answer_when_quiet(g, c, id);
}

int serve_snapshot_mark(struct conn *c, uint64_t id, struct bytes body)
{
    CLEANUP(enc_finish) struct enc e = {0};
    struct msg_snapshot_mark m;
    if (dec_snapshot_mark(body, &c->node->scratch, &m) < 0)
        return MALFORMED;
    const struct hold_owner owner = {HOLD_FOR_SNAPSHOT, m.number};
    struct group *g = hold_led_group(c, id, m.gid);
    if (!g)
        return 0;
    const struct msg_mark_set entry = {m.number, hold_quiet_since(g, owner, m.term, m.hold)};
    if (entry.until == 0)
        return -ERR_STALE;
    enc_mark_set(&e, &entry);
    int err = group_propose_for(g, c, id, KV_CMD_MARK, enc_view(&e));
    reclaim_mark_logged(g);
    hold_release(g, owner);
    return err;
}
