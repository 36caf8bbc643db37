/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/node/replica/move_verify.h"
#include "cluster/base/search.h"
#include "cluster/kv/snapshot/marks.h"
#include "cluster/node/link/peer.h"
#include "cluster/node/link/request.h"
#include "cluster/node/member/membership.h"
#include "cluster/node/replica/page_repair.h"
#include "cluster/node/replica/refill.h"

#define REPORT_TICKS 5
#define SILENCE_MS   1000 /* without a report, after which the leader verifies */

struct move_verify {
    bool is_verified; /* during this move */
    /* Of a leader that waits: */
    uint64_t waits_until, verify_at; /* ticks */
    raft_index
        index; /* a report from before this entry may be of a store that was replaced since */
    bool is_safe;
};

/* NULL: all members of the group stay. */
static const struct kv_group *row_of_move(const struct group *g)
{
    const struct kv *kv = node_group(g->node, 0)->kv;
    const struct kv_group *row = g->gid > 0 && kv ? kv_group(kv, g->gid) : NULL;
    for (unsigned i = 0; row && i < row->n_held; i++)
        if (!ids_have(row->home, row->n_home, row->held[i]))
            return row;
    return NULL;
}

static bool is_repaired(const struct group *g)
{
    return !group_is_damaged(g) && page_repair_is_idle(g);
}

/* --- the leader ------------------------------------------------------------------------------- */

static bool drops_live_voter(const struct group *g, const struct raft_conf *to)
{
    const struct raft_conf *now = raft_get_conf(g->raft);
    for (unsigned i = 0; i < now->n_voters; i++) {
        const struct peer *p = peer_find(g->node, now->voters[i]);
        if (!conf_has(to, now->voters[i]) && p && p->link)
            return true;
    }
    return false;
}

bool move_verify_is_safe(struct group *g, const struct raft_conf *to)
{
    struct move_verify *l = g->move_verify;
    const uint64_t now = g->node->now;
    if (!kv_has_pages(g->kv) || !drops_live_voter(g, to))
        return true;
    if (now >= l->waits_until)
        *l = (struct move_verify){l->is_verified, .verify_at = now + TICKS(SILENCE_MS),
                                  .index = g->applied};
    l->waits_until = now + TICKS(SILENCE_MS);
    if (now >= l->verify_at && !l->is_verified && !group_is_damaged(g) && !refill_is_verifying(g)) {
        node_log(g->node, LOG_INFO, "verify gid=%u: reads its store before a member leaves",
                 g->gid);
        refill_verify_own(g);
    }
    return l->is_safe || (l->is_verified && is_repaired(g));
}

int serve_store_verified(struct conn *c, uint64_t id, struct bytes body)
{
    struct msg_store_verified m;
    if (dec_store_verified(body, &c->node->scratch, &m) < 0)
        return MALFORMED;
    struct group *g = node_group(c->node, m.gid);
    const struct kv_group *row = g ? row_of_move(g) : NULL;
    if (!row || !ids_have(row->home, row->n_home, c->peer->id))
        return 0;
    g->move_verify->verify_at = c->node->now + TICKS(SILENCE_MS);
    g->move_verify->is_safe |= m.is_repaired && m.applied >= g->move_verify->index;
    return 0;
}

/* --- any member ------------------------------------------------------------------------------- */

void move_verify_done(struct group *g)
{
    g->move_verify->is_verified = true;
}

static void move_verify_tick(struct group *g)
{
    struct node *n = g->node;
    if (n->now % REPORT_TICKS != 0)
        return;
    if (!row_of_move(g))
        *g->move_verify = (struct move_verify){0};
    const struct peer *leader = g->move_verify->is_verified ? peer_find(n, g->leader) : NULL;
    if (!leader || !leader->link || !g->store || !kv_has_pages(g->kv))
        return;
    const struct msg_store_verified m = {g->gid, g->applied, is_repaired(g)};
    CONN_ANSWER(n, leader->link->token, store_verified, 0, &m);
}

static void move_verify_create(struct group *g)
{
    g->move_verify = g_new0(struct move_verify, 1);
}

static void move_verify_destroy(struct group *g)
{
    g_free(g->move_verify);
}

const struct replica_part move_verify_part = {
    .create = move_verify_create,
    .destroy = move_verify_destroy,
    .tick = move_verify_tick,
};
