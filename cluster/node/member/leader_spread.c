/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/node/member/leader_spread.h"
#include "cluster/node/link/ask.h"
#include "cluster/node/member/drain.h"
#include "cluster/node/member/fitness.h"
#include "cluster/node/member/records.h"
#include "cluster/node/member/replicas.h"
#include "cluster/node/part.h"
#include "cluster/node/replica/space.h"

/* So long after a group came here this node does not ask for it again: a leadership that is lost
 * again and again must not go to and fro more often. */
#define AGAIN   (20 * SPREAD_CALM)
#define ASK_MS  5000
#define TURN_NS UINT64_C(2000000000)
/* More nodes than this share their turns. */
#define TURNS_MAX 9

static uint64_t ticks(const struct node *n, unsigned timeouts)
{
    return (uint64_t)timeouts * n->config.election_ticks;
}

/* --- the node that should lead ---------------------------------------------------------------- */

/* What the node has to do for the first n groups. The planner's groups differ in size. */
static unsigned leader_load(const struct node *node, const uint32_t *leaders, unsigned n,
                            uint32_t id)
{
    const struct group *g0 = node_group((struct node *)node, 0);
    unsigned load = 0, n_rows;
    uint64_t index;
    const struct kv_group *rows = kv_groups(g0->kv, &n_rows, &index);
    for (unsigned i = 0; i < n; i++)
        if (leaders[i] == id)
            load += record_says_auto(g0) ? config_count(kv_config(g0->kv), rows[i].gid) : 1;
    return load;
}

/* The node that should lead the group; leaders: those of the groups before it. */
static uint32_t leader_spread_choose(const struct node *n, const struct kv_group *row,
                                     const uint32_t *leaders, unsigned n_leaders)
{
    uint32_t best = 0;
    unsigned best_load = UINT_MAX;
    for (unsigned i = 0; i < row->n_home; i++) {
        uint32_t id = row->home[i];
        unsigned load =
            leader_load(n, leaders, n_leaders, id) * NODES_MAX + replicas_turn(n, row->gid, id);
        if (load < best_load && !drain_has(n, id)) {
            best = id;
            best_load = load;
        }
    }
    return best;
}

/* --- is it time? ------------------------------------------------------------------------------ */

static bool is_well(const struct node *n)
{
    return !space_refuses(n) && !node_log_overdue(n) &&
           (n->log_slow_at == 0 || n->now - n->log_slow_at >= ticks(n, SPREAD_CALM));
}

/* Each node has its turn of the clock. If clocks differ, two hand-overs may run at once; that does
 * no harm. */
static bool has_turn(const struct node *n)
{
    const struct raft_conf *all = raft_get_conf(node_group((struct node *)n, 0)->raft);
    uint64_t turn = n->env.wall_ns(n->env.ctx) / TURN_NS;
    unsigned turns = CLAMP(all->n_voters + all->n_learners, 1, TURNS_MAX);
    return turn % turns == replicas_turn(n, 0, n->config.id) % turns;
}

static bool lives_at_home(const struct kv_group *row)
{
    return row->n_held == row->n_home &&
           memcmp(row->held, row->home, row->n_home * sizeof(row->home[0])) == 0;
}

static bool may_ask(const struct group *g)
{
    const struct node *n = g->node;
    struct raft_status s;
    if (group_is_paused(g) || g->starting || group_is_full(g) || fitness_rank(g, n->config.id) > 0)
        return false;
    raft_get_status(g->raft, &s);
    return s.leader != RAFT_NONE && s.leader != s.id && !s.suspect &&
           n->now - g->leader_at >= ticks(n, SPREAD_CALM) && n->now >= g->spread_at;
}

bool leader_spread_refuses(const struct group *g, uint32_t to)
{
    struct raft_progress_view view[RAFT_MEMBERS_MAX];
    if (!g->leading || to == g->node->config.id)
        return false; /* leader_move tells it the leader */
    if (PARTS_ANY(g, keeps_leader) || raft_get_conf(g->raft)->n_outgoing > 0)
        return true;
    unsigned n = raft_get_progress(g->raft, view, ARRAY_LEN(view));
    for (unsigned i = 0; i < n; i++)
        if (view[i].id == to)
            return !view[i].caught_up;
    return true;
}

/* --- asking ----------------------------------------------------------------------------------- */

static void on_spread_answer(void *ctx, int err, unsigned type, struct bytes body)
{
    struct node *n = ctx;
    struct group *g = node_group(n, n->spread_gid);
    n->spread_ask = 0;
    if (g)
        g->spread_at = n->now + ticks(n, err == 0 ? AGAIN : SPREAD_CALM);
}

static void ask_for(struct group *g)
{
    struct node *n = g->node;
    CLEANUP(enc_finish) struct enc e = {0};
    const struct msg_leader_move m = {.gid = g->gid, .node = n->config.id};
    node_log(n, LOG_INFO, "ask-to-lead gid=%u leader=%u", g->gid, g->leader);
    enc_leader_move(&e, &m);
    n->spread_gid = g->gid;
    n->spread_ask =
        ask_group(n, g->gid, MSG_leader_move, enc_view(&e), ASK_MS, on_spread_answer, n);
}

void leader_spread_house(struct node *n)
{
    const struct group *g0 = node_group(n, 0);
    uint32_t leaders[GROUPS_MAX];
    unsigned count_rows;
    uint64_t index;
    if (n->spread_ask || !g0->kv || kv_config_pending(g0->kv) > 0 || !is_well(n) || !has_turn(n))
        return;
    const struct kv_group *rows = kv_groups(g0->kv, &count_rows, &index);
    for (unsigned i = 0; i < count_rows; i++) {
        leaders[i] = leader_spread_choose(n, &rows[i], leaders, i);
        struct group *g = leaders[i] == n->config.id ? node_group(n, rows[i].gid) : NULL;
        if (g && lives_at_home(&rows[i]) && may_ask(g)) {
            ask_for(g);
            return;
        }
    }
}
