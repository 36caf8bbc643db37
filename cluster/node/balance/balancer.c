/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/node/balance/balancer.h"

#include "cluster/node/balance/move_batch.h"
#include "cluster/node/balance/disk_reports.h"
#include "cluster/node/link/request.h"
#include "cluster/node/member/heal.h"
#include "cluster/node/member/records.h"
#include "cluster/node/part.h"
#include "cluster/node/replica/table.h"

#define LOOK_TICKS TICKS(200)
#define LOOK_PHASE (LOOK_TICKS / 2) /* healing looks at 0, and its entries are applied by then */
/* A step waits so long for space to be freed. Then others are tried for ten times as long. */
#define SPACE_TICKS TICKS(45000)
/* A smaller batch says more about the fixed costs than about the rate. */
#define RATE_BYTES_MIN MIB(32)

/* The balancer's state, which lasts for one leadership of group 0. Times are ticks. */
struct balancer {
    enum balance_phase phase;
    uint32_t subject;    /* the node or group that it waits for */
    raft_index proposed; /* its newest entry */
    uint64_t calm_since, space_due;
    uint64_t down_since;      /* for move_batch_watch */
    uint64_t moved_at;        /* when anything was last seen to move */
    unsigned n_members, n_up; /* at the last look */
    bool started, hurried;
    uint64_t batch_at, batch_bytes; /* of the one that runs; 0: none was seen to */
    uint64_t rate;                  /* bytes a second, of an earlier batch; 0: unknown */
};

struct cluster_state {
    struct capacity view;     /* all members and groups, as healing sees them */
    struct capacity capacity; /* those that the planner works on, with the shards */
};

static struct balancer *balancer_of(struct group *g0)
{
    if (!g0->balancer) {
        g0->balancer = g_new(struct balancer, 1);
        *g0->balancer =
            (struct balancer){.phase = BALANCE_AWAITS_SIZES, .calm_since = g0->node->now};
    }
    return g0->balancer;
}

static struct cluster_state *cluster_state_create(struct group *g0)
{
    struct cluster_state *s = g_new(struct cluster_state, 1);
    heal_view_cluster(g0, &s->view);
    disk_reports_capacity(g0, &s->view, &s->capacity);
    s->capacity.started = balancer_of(g0)->started;
    return s;
}

/* --- the mode --------------------------------------------------------------------------------- */

static int set_mode(struct group *g0, const char *mode)
{
    const int changed = record_propose(g0, BALANCE_MODE_RECORD, bytes_str(mode));
    if (changed <= 0)
        return changed;
    balancer_of(g0)->proposed = group_last_index(g0);
    node_log(g0->node, LOG_INFO, "balance-mode mode=%s", mode);
    return 0;
}

static bool lacks_first_mode(const struct group *g0)
{
    return g0->node->config.balance_auto && record_applied(g0, BALANCE_MODE_RECORD).n == 0;
}

/* The stores of a cluster without a mode may be older than the planner. */
static bool was_arranged_by_hand(const struct group *g0)
{
    unsigned n;
    uint64_t index;
    const struct kv_group *rows = kv_groups(g0->kv, &n, &index);
    for (unsigned i = 0; i < n; i++)
        if (rows[i].gid > g0->node->config.groups && rows[i].gid < PLANNER_GID_MIN)
            return true;
    return kv_config(g0->kv)->num > 1;
}

int balancer_switch_to_manual(struct group *g0)
{
    if (!record_says_auto(g0) && !lacks_first_mode(g0))
        return 0;
    return set_mode(g0, BALANCE_MANUAL);
}

bool balancer_owns_config(const struct group *g0)
{
    const struct balancer *b = g0->balancer;
    struct move_batch batch;
    if (move_batch_load(g0, &batch))
        return batch.config != 0;
    return b && b->phase == BALANCE_MOVING && g0->applied < b->proposed;
}

/* --- when to start ---------------------------------------------------------------------------- */

void balancer_disturb(struct group *g0)
{
    balancer_of(g0)->calm_since = g0->node->now;
    g0->balancer->hurried = false;
}

static void watch_members(struct group *g0, const struct capacity *v)
{
    struct balancer *b = g0->balancer;
    unsigned n_up = 0;
    for (unsigned i = 0; i < v->n_nodes; i++)
        n_up += v->nodes[i].up && !v->nodes[i].drained;
    if (b->n_members > 0 && (v->n_nodes != b->n_members || n_up != b->n_up))
        balancer_disturb(g0);
    b->n_members = v->n_nodes;
    b->n_up = n_up;
}

/* Returns a node that is down or drained and must be waited for. A node without replicas counts
 * only if groups lack a copy, because it may be the successor that gets those. */
static uint32_t absent_node(const struct cluster_state *s)
{
    const struct capacity *c = &s->capacity;
    bool lacks_copies = false;
    for (unsigned i = 0; i < c->n_groups; i++)
        lacks_copies |= c->groups[i].home.n < PLACEMENT_REPLICAS;
    for (unsigned i = 0; i < s->view.n_nodes; i++) {
        const struct capacity_node *m = &s->view.nodes[i];
        if ((!m->up || m->drained) && (lacks_copies || capacity_node_index(c, m->id) < c->n_nodes))
            return m->id;
    }
    return 0;
}

static bool others_move_data(const struct group *g0, const struct cluster_state *s)
{
    for (unsigned i = 0; i < s->capacity.n_groups; i++) {
        const struct capacity_group *g = capacity_group_of(&s->view, s->capacity.groups[i].gid);
        if (!node_set_equal(&g->home, &g->held) || (g->voters.n > 0 && g->voters.n < g->home.n))
            return true;
    }
    return kv_config_pending(g0->kv) > 0;
}

static bool knows_sizes(const struct group *g0, const struct cluster_state *s)
{
    for (unsigned i = 0; i < s->view.n_nodes; i++)
        if (s->view.nodes[i].up && !disk_reports_node(g0, s->view.nodes[i].id).usable)
            return false;
    return !disk_reports_resizing(g0) && disk_reports_complete(g0, g0->balancer->moved_at);
}

/* Starts the next moves, if any are due. The balancer calls this only while nothing moves. */
static enum balance_phase try_to_start(struct group *g0, struct cluster_state *s)
{
    struct balancer *b = g0->balancer;
    const struct node *n = g0->node;
    struct planner_step step;
    b->subject = absent_node(s);
    if (b->subject != 0)
        b->calm_since = n->now;
    if (s->capacity.n_shards == 0)
        return BALANCE_NO_GROUPS;
    if (!knows_sizes(g0, s))
        return b->subject != 0 ? BALANCE_AWAITS_NODE : BALANCE_AWAITS_SIZES;
    if (!record_says_auto(g0) || !planner_next(&s->capacity, &step)) {
        b->started = b->hurried = false;
        return BALANCE_IDLE;
    }
    /* Healing comes first, and would cancel the moves. */
    if (b->subject != 0 && (!b->hurried || heal_figures(g0).nodes_due > 0))
        return BALANCE_AWAITS_NODE;
    if (!b->hurried && n->now - b->calm_since < (uint64_t)BALANCE_CALM * n->config.election_ticks)
        return BALANCE_AWAITS_CALM;
    b->started = true;
    const enum balance_phase phase = move_batch_start(g0, &s->view, &s->capacity, &b->subject);
    if (b->phase != BALANCE_AWAITS_SPACE)
        b->space_due = n->now + SPACE_TICKS;
    if (phase == BALANCE_AWAITS_SPACE && n->now >= b->space_due)
        disk_reports_did_not_fit(g0, b->subject, step.bytes, UINT64_C(10) * SPACE_TICKS);
    return phase;
}

static void time_batch(struct group *g0, const struct capacity *c, const struct move_batch *batch)
{
    struct balancer *b = g0->balancer;
    const uint64_t now = g0->node->now, left = batch ? move_batch_bytes(g0, c, batch) : 0;
    if (b->batch_at == 0) {
        b->batch_at = now;
        b->batch_bytes = left;
    }
    if (b->batch_bytes >= left + RATE_BYTES_MIN)
        b->rate = (b->batch_bytes - left) / (now - b->batch_at) * TICKS(1000);
    if (!batch)
        b->batch_at = 0;
}

static enum balance_phase look(struct group *g0)
{
    g_autofree struct cluster_state *s = cluster_state_create(g0);
    struct balancer *b = g0->balancer;
    struct move_batch batch;
    const bool runs = move_batch_load(g0, &batch);
    watch_members(g0, &s->view);
    time_batch(g0, &s->capacity, runs ? &batch : NULL);
    if (!runs && !others_move_data(g0, s))
        return try_to_start(g0, s);
    b->moved_at = g0->node->now;
    disk_reports_hold_sizes(g0);
    if (!runs) {
        b->calm_since = g0->node->now;
        return BALANCE_AWAITS_MOVES;
    }
    b->started = true;
    if (move_batch_watch(g0, &s->view, &s->capacity, &batch, &b->down_since)) {
        b->batch_bytes = 0;
        balancer_disturb(g0);
    }
    return BALANCE_MOVING;
}

static void balancer_tick(struct group *g)
{
    if (g->gid != 0 || !g->leading || !group_is_leader(g) || g->applied < balancer_of(g)->proposed)
        return;
    if (lacks_first_mode(g)) {
        (void)!set_mode(g, was_arranged_by_hand(g) ? BALANCE_MANUAL : BALANCE_AUTO);
    } else if (g->node->now % LOOK_TICKS == LOOK_PHASE && heal_is_settled(g)) {
        const raft_index before = group_last_index(g);
        g->balancer->phase = look(g);
        if (group_last_index(g) > before)
            g->balancer->proposed = group_last_index(g);
    }
}

/* --- for others ------------------------------------------------------------------------------- */

void balancer_hurry(struct group *g0)
{
    balancer_of(g0)->hurried = true;
}

int serve_capacity(struct conn *c, uint64_t id, struct bytes body)
{
    struct node *n = c->node;
    struct group *g0 = node_group(n, 0);
    struct msg_capacity m;
    if (dec_capacity(body, &n->scratch, &m) < 0)
        return MALFORMED;
    if (m.hurry && c->role != ROLE_ADMIN)
        return -ERR_DENIED;
    if (!g0->leading || group_is_paused(g0) || !group_is_leader(g0)) {
        conn_answer_status(n, c->token, id, -ERR_NOT_LEADER, g0->leader, NULL);
        return 0;
    }
    if (m.hurry)
        balancer_hurry(g0);
    g_autofree struct cluster_state *s = cluster_state_create(g0);
    const struct balancer *b = g0->balancer;
    struct move_batch batch;
    const bool runs = move_batch_load(g0, &batch);
    struct msg_capacity_reply reply = {
        .automatic = record_says_auto(g0) || (lacks_first_mode(g0) && !was_arranged_by_hand(g0)),
        .phase = (uint8_t)(runs ? BALANCE_MOVING : b->phase),
        .subject = b->subject,
        .owns_config = balancer_owns_config(g0),
        .measured = disk_reports_measured(g0),
        .moving_bytes = runs ? move_batch_bytes(g0, &s->capacity, &batch) : 0,
        .rate = b->rate,
    };
    if (reply.phase == BALANCE_IDLE && !knows_sizes(g0, s)) /* a node has just been added */
        reply.phase = BALANCE_AWAITS_SIZES;
    capacity_encode(&s->capacity, &n->scratch, &reply);
    CONN_ANSWER(n, c->token, capacity_reply, id, &reply);
    return 0;
}

bool balancer_wants_reports(const struct group *g0)
{
    struct move_batch batch;
    return record_says_auto(g0) || move_batch_load(g0, &batch);
}

void balancer_weigh(const struct group *g0, struct capacity *v)
{
    if (!record_says_auto(g0))
        return;
    g_autofree struct capacity *c = g_new(struct capacity, 1);
    struct loads l;
    disk_reports_capacity(g0, v, c);
    capacity_weigh(c, &l);
    for (unsigned i = 0; i < v->n_groups; i++) {
        const unsigned k = capacity_group_index(c, v->groups[i].gid);
        v->groups[i].weight = k < c->n_groups ? l.groups[k].weight : 0;
    }
    v->measure = c->n_shards > 0 ? BY_BYTES : BY_COUNT;
}

static void balancer_yield(struct group *g)
{
    g_free(TAKE(g->balancer));
}

const struct replica_part balancer_part = {
    .destroy = balancer_yield,
    .tick = balancer_tick,
    .yield = balancer_yield,
};
