/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/node/member/leader_move.h"
#include "cluster/node/link/request.h"
#include "cluster/node/member/drain.h"
#include "cluster/node/member/fitness.h"
#include "cluster/node/member/leader_spread.h"
#include "cluster/node/replica/table.h"

static void leader_move_refuse(struct group *g, struct request *r, raft_id to, int err)
{
    char text[160];
    switch (err) {
    case -ERR_NOT_FOUND:
        g_snprintf(text, sizeof(text), "n%u is not a member of group %u", to, g->gid);
        break;
    case -ERR_DENIED:
        if (drain_has(g->node, to))
            g_snprintf(text, sizeof(text), "n%u is drained; first: raftfsctl node resume n%u", to, to);
        else
            g_snprintf(text, sizeof(text),
                       "n%u has a slow disk or link, and would hand group %u back; see: raftfsctl health",
                       to, g->gid);
        break;
    case -ERR_INVALID:
        g_snprintf(text, sizeof(text), "n%u does not vote in group %u, it cannot lead it", to,
                   g->gid);
        break;
    default:
        g_snprintf(text, sizeof(text), "group %u is being moved to another node", g->gid);
    }
    request_fail(r, err, 0, text);
}

static void leader_move(struct group *g, struct request *r, raft_id to)
{
    r->gid = g->gid;
    if (!group_is_leader(g)) {
        request_fail(r, -ERR_NOT_LEADER, group_hint(g), NULL);
        return;
    }
    const bool is_slow = (fitness_rank(g, to) & UNFIT_SLOW) && fitness_has_better(g, to);
    int err = g->move                             ? -ERR_BUSY
              : drain_has(g->node, to) || is_slow ? -ERR_DENIED
                                                  : raft_transfer(g->raft, to);
    if (err < 0) {
        leader_move_refuse(g, r, to, err);
        return;
    }
    node_log(g->node, LOG_INFO, "move-leader gid=%u to=%u", g->gid, to);
    group_touch(g);
    g->move = r;
    g->move_to = to;
    /* The core gives a hand-over up after one time-out; a leader is then known within a few. */
    g->move_until = g->node->now + 4 * g->node->config.election_ticks;
    leader_move_tick(g);
}

static void leader_move_answer(struct group *g, int err, raft_id leader, const char *text)
{
    struct request *r = g->move;
    g->move = NULL;
    request_fail(r, err, leader, text);
}

void leader_move_tick(struct group *g)
{
    struct raft_status s;
    char text[160];
    if (!g->move)
        return;
    raft_get_status(g->raft, &s);
    if (s.leader == g->move_to) {
        leader_move_answer(g, 0, s.leader, NULL);
    } else if (s.role == RAFT_LEADER && s.transfer_to == RAFT_NONE) {
        g_snprintf(text, sizeof(text),
                   "n%u did not take over group %u within an election timeout; n%u still leads",
                   g->move_to, g->gid, s.id);
        leader_move_answer(g, -ERR_TIMEOUT, s.id, text);
    } else if (s.role != RAFT_LEADER && s.leader != RAFT_NONE) {
        g_snprintf(text, sizeof(text), "n%u was elected in group %u instead of n%u", s.leader,
                   g->gid, g->move_to);
        leader_move_answer(g, -ERR_TIMEOUT, s.leader, text);
    } else if (g->node->now >= g->move_until) {
        g_snprintf(text, sizeof(text), "group %u has no leader at the moment", g->gid);
        leader_move_answer(g, -ERR_TIMEOUT, 0, text);
    }
}

int serve_leader_move(struct conn *c, uint64_t id, struct bytes body)
{
    struct node *n = c->node;
    struct msg_leader_move m;
    if (dec_leader_move(body, &n->scratch, &m) < 0)
        return MALFORMED;
    struct group *g = node_group(n, m.gid);
    struct request *r = request_create(n, c, id, MSG_leader_move, body);
    if (!r)
        conn_answer_status(n, c->token, id, -ERR_BUSY, 0, "too many requests are under way");
    else if (!g)
        request_fail(r, -ERR_WRONG_GROUP, 0, "there is no such group");
    else if (c->peer && leader_spread_refuses(g, m.node))
        request_fail(r, -ERR_BUSY, 0, NULL);
    else
        leader_move(g, r, m.node);
    return 0;
}
