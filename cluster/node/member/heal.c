/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/node/member/heal.h"
#include "cluster/base/search.h"
#include "cluster/node/balance/balancer.h"
#include "cluster/node/balance/disk_reports.h"
#include "cluster/node/link/peer.h"
#include "cluster/node/link/request.h"
#include "cluster/node/member/clocks.h"
#include "cluster/node/member/drain.h"
#include "cluster/node/member/fitness.h"
#include "cluster/node/member/heal_plan.h"
#include "cluster/node/member/level_floor.h"
#include "cluster/node/member/membership.h"
#include "cluster/node/member/records.h"
#include "cluster/node/member/replica_move.h"
#include "cluster/node/member/replicas.h"
#include "cluster/node/member/settings.h"
#include "cluster/node/member/zone.h"
#include "cluster/node/part.h"
#include "cluster/node/replica/space.h"
#include "cluster/node/replica/table.h"

#define LOOK_TICKS     TICKS(200)
#define DOWN_TIMEOUTS  2    /* election time-outs of silence after which a node is down */
#define REPORTS_DUE_MS 2500 /* after they were asked for, all nodes that are up have reported */
#define ZONES_DUE_MS   3000 /* nodes that start together publish their zones within this time */
#define COUNT_STEPS    32   /* in which the time up to heal-after is logged */
#define STEP_MAX_MS    10000
/* Percent of a disk below which a node receives no more. The gap to PLACEMENT_SPACE_KEPT absorbs
 * errors in the estimated sizes. */
#define SPACE_FULL 5

/* The state of healing, which lasts for one leadership of group 0. */
struct heal {
    struct heal_state state;      /* the record's, but with exact times */
    uint64_t began_at, looked_at; /* ticks */
    uint64_t reports_since;       /* tick since which the record asks for reports; 0: it does not */
    raft_index proposed;          /* the newest entry of healing */
    unsigned n_zoned;             /* nodes that have a zone */
    uint64_t zoned_at;            /* tick at which that number changed */
};

struct heal_figures heal_figures(const struct group *g0)
{
    struct heal_state s;
    heal_state_decode(record_applied(g0, HEAL_RECORD), &s);
    struct heal_figures f = {
        .rebuilding = heal_state_rebuilding(&s),
        .blocked = heal_state_blocked(&s),
        .paused = s.pause != HEAL_NOT_PAUSED,
    };
    for (unsigned i = 0; i < s.n_nodes; i++)
        f.nodes_due += s.nodes[i].phase == HEAL_DUE;
    return f;
}

static bool wants_reports(const struct group *g0)
{
    const struct heal_figures f = heal_figures(g0);
    return f.nodes_due > 0 || f.rebuilding > 0;
}

/* --- reports ---------------------------------------------------------------------------------- */

int serve_heal_report(struct conn *c, uint64_t id, struct bytes body)
{
    struct msg_heal_report m;
    if (dec_heal_report(body, &c->node->scratch, &m) < 0)
        return MALFORMED;
    disk_reports_take_healing(node_group(c->node, 0), c->peer->id, &m);
    return 0;
}

/* As the leader `g` sees it; NULL for the leader itself. */
static const struct raft_progress_view *
progress_of(const struct group *g, uint32_t id, const struct raft_progress_view *all, unsigned n)
{
    for (unsigned i = 0; i < n && id != g->node->config.id; i++)
        if (all[i].id == id)
            return &all[i];
    return NULL;
}

static struct heal_led_group describe_group(const struct group *g, struct arena *a)
{
    struct raft_progress_view all[RAFT_MEMBERS_MAX];
    unsigned n = raft_get_progress(g->raft, all, ARRAY_LEN(all));
    const struct raft_conf *conf = raft_get_conf(g->raft);
    struct heal_led_group m = {
        .gid = g->gid,
        .term = g->term,
        .bytes = g->store->ops->approximate_bytes(g->store),
        .n_voters = conf->n_voters,
        .voters = arena_array(a, conf->n_voters, sizeof(*m.voters)),
    };
    for (unsigned i = 0; i < conf->n_voters; i++) {
        const struct raft_progress_view *p = progress_of(g, conf->voters[i], all, n);
        m.voters[i] = (struct heal_voter){conf->voters[i], !p || p->caught_up};
    }
    return m;
}

static void describe_node(struct node *n, struct arena *a, struct msg_heal_report *ret)
{
    const uint64_t room = space_room(n), total = space_total(n);
    *ret = (struct msg_heal_report){
        .space = placement_space(room, placement_kept(total)),
        .full = space_refuses(n) || room <= total / 100 * SPACE_FULL,
        .groups = arena_array(a, n->groups->len, sizeof(*ret->groups)),
    };
    for (guint i = 0; i < n->groups->len; i++) {
        const struct group *g = g_ptr_array_index(n->groups, i);
        if (g->gid != 0 && g->leading && !group_is_paused(g) && group_is_leader(g))
            ret->groups[ret->n_groups++] = describe_group(g, a);
    }
}

static void heal_house(struct group *g)
{
    struct node *n = g->node;
    CLEANUP(arena_finish) struct arena a = {0};
    struct msg_heal_report m;
    if (g->gid != 0 || !(wants_reports(g) || balancer_wants_reports(g)))
        return;
    describe_node(n, &a, &m);
    const struct peer *leader = peer_find(n, g->leader);
    if (g->leader == n->config.id) {
        disk_reports_take_healing(g, n->config.id, &m);
    } else if (leader && leader->link) {
        enc_reset(&n->out);
        FRAME(&n->out, heal_report, 0, &m);
        (void)conn_send(leader->link, enc_view(&n->out)); /* there is another in a second */
    }
}

/* --- what the leader sees --------------------------------------------------------------------- */

static uint64_t down_ticks(const struct node *n)
{
    return (uint64_t)DOWN_TIMEOUTS * n->config.election_ticks;
}

static bool is_up(struct node *n, const struct raft_progress_view *p)
{
    const struct peer *peer = peer_find(n, p->id);
    return peer && peer->heard_at > 0 && peer_silent_ms(n, p) < down_ticks(n) * TICK_MS;
}

static void view_member(const struct group *g0, uint32_t id, const struct raft_progress_view *p,
                        struct capacity_node *ret)
{
    const struct raft_conf *conf = raft_get_conf(g0->raft);
    *ret = (struct capacity_node){
        .id = id,
        .voter = ids_have(conf->voters, conf->n_voters, id),
        .caught_up = !p || p->caught_up,
        .up = !p || is_up(g0->node, p),
        .drained = drain_has(g0->node, id),
    };
}

void heal_view_cluster(const struct group *g0, struct capacity *ret)
{
    struct node *n = g0->node;
    struct raft_progress_view all[RAFT_MEMBERS_MAX];
    unsigned n_all = raft_get_progress(g0->raft, all, ARRAY_LEN(all)), n_rows;
    uint64_t index;
    const struct kv_group *rows = kv_groups(g0->kv, &n_rows, &index);
    *ret = (struct capacity){.measure = BY_COUNT};
    for (unsigned i = 0; i <= n->n_peers; i++) {
        const char *address;
        uint32_t id = peer_nth(n, i, &address);
        if (conf_has(raft_get_conf(g0->raft), id))
            view_member(g0, id, progress_of(g0, id, all, n_all), &ret->nodes[ret->n_nodes++]);
    }
    for (unsigned i = 0; i < n_rows; i++)
        if (!replicas_is_gone(n, &rows[i]))
            ret->groups[ret->n_groups++] = (struct capacity_group){
                .gid = rows[i].gid,
                .home = node_set_of(rows[i].home, rows[i].n_home),
                .held = node_set_of(rows[i].held, rows[i].n_held),
            };
    disk_reports_fill_view(g0, ret);
    zone_list(n, &ret->zones);
}

/* --- what it proposes ------------------------------------------------------------------------- */

/* Proposes the record if it differs. Times are rounded down, so that it seldom does. */
static int log_state(struct group *g0, struct heal_state s)
{
    CLEANUP(enc_finish) struct enc value = {0};
    uint32_t limit_ms = (uint32_t)node_setting(g0->node, SETTING_HEAL_AFTER) * 1000;
    uint32_t step_ms = CLAMP(limit_ms / COUNT_STEPS, 1, STEP_MAX_MS);
    for (unsigned i = 0; i < s.n_nodes; i++)
        if (s.nodes[i].down_ms < limit_ms)
            s.nodes[i].down_ms -= s.nodes[i].down_ms % step_ms;
    heal_state_encode(&s, &value);
    int changed = record_propose(g0, HEAL_RECORD, enc_view(&value));
    if (changed > 0)
        g0->heal->proposed = group_last_index(g0);
    return MIN(changed, 0);
}

static int change_home(struct group *g0, const struct heal_change *c)
{
    return replica_move_propose(g0, c->gid, &c->nodes);
}

static int change_voters(struct group *g0, const struct heal_change *c)
{
    struct raft_conf to = *raft_get_conf(g0->raft);
    unsigned n_learners = 0;
    raft_index index;
    raft_term term;
    group_touch(g0);
    if (c->from == g0->node->config.id) { /* the next leader comes to the same decision */
        (void)!fitness_hand_over(g0, fitness_successor(g0), "this node is to lose its vote");
        return -ERR_NOT_LEADER;
    }
    for (unsigned i = 0; i < to.n_learners; i++)
        if (to.learners[i] != c->to)
            to.learners[n_learners++] = to.learners[i];
    if (c->from != 0)
        to.learners[n_learners++] = c->from;
    to.n_learners = n_learners;
    to.n_voters = c->nodes.n;
    memcpy(to.voters, c->nodes.ids, sizeof(to.voters));
    return raft_change_conf(g0->raft, &to, clocks_entry_time(g0), &index, &term);
}

/* The first members have no record, and the file of a node that joins names only voters. Without a
 * record it would never hear of a first member that is a learner. True: one was proposed. */
static bool record_learner(struct group *g0)
{
    const struct raft_conf *conf = raft_get_conf(g0->raft);
    for (unsigned i = 0; i < conf->n_learners; i++) {
        const struct peer *p = peer_find(g0->node, conf->learners[i]);
        if (!p || kv_node(g0->kv, p->id) ||
            kv_node_check(g0->kv, p->id, NODE_MEMBER, bytes_str(p->address)) < 0)
            continue;
        CLEANUP(enc_finish) struct enc e = {0};
        const struct msg_node_record m = {
            .node = p->id, .state = NODE_MEMBER, .address = bytes_str(p->address)};
        enc_node_record(&e, &m);
        int err = group_propose(g0, KV_CMD_NODE, enc_view(&e), NULL);
        g0->heal->proposed = group_last_index(g0);
        return err == 0;
    }
    return false;
}

static void log_phases(struct node *n, const struct heal_state *before,
                       const struct heal_state *after)
{
    if (after->pause != before->pause && after->pause != HEAL_NOT_PAUSED && after->n_nodes > 0)
        node_log(n, LOG_WARN, "heal-paused why=\"%s\"",
                 after->pause == HEAL_PAUSED_ZONE ? "a zone is down" : "several nodes are down");
    for (unsigned i = 0; i < after->n_nodes; i++) {
        const struct heal_node *e = &after->nodes[i], *was = heal_state_node(before, e->node);
        if (!was || was->phase == e->phase)
            continue;
        if (e->phase == HEAL_DUE)
            node_log(n, LOG_WARN, "heal-due node=%u down_s=%u", e->node, e->down_ms / 1000);
        else if (e->phase == HEAL_DONE)
            node_log(n, LOG_INFO, "heal-done node=%u", e->node);
    }
}

static void look(struct group *g0)
{
    struct node *n = g0->node;
    struct heal *h = g0->heal;
    struct heal_state next = h->state;
    g_autofree struct capacity *view = g_new(struct capacity, 1);
    if (!wants_reports(g0))
        h->reports_since = 0;
    else if (h->reports_since == 0)
        h->reports_since = n->now;
    heal_view_cluster(g0, view);
    if (view->zones.n != h->n_zoned)
        h->zoned_at = n->now;
    h->n_zoned = view->zones.n;
    const struct heal_timers timers = {
        .heal_after_ms = (uint32_t)node_setting(n, SETTING_HEAL_AFTER) * 1000,
        .has_reports = h->reports_since > 0 && n->now - h->reports_since >= TICKS(REPORTS_DUE_MS),
        .zones_changing = h->n_zoned < view->n_nodes && n->now - h->zoned_at < TICKS(ZONES_DUE_MS),
    };
    if (timers.has_reports)
        balancer_weigh(g0, view);
    /* Nobody knows what happened while this leader could not look. */
    uint64_t elapsed = MIN(n->now - h->looked_at, LOOK_TICKS + down_ticks(n));
    const struct heal_change c = heal_plan(view, &timers, (uint32_t)(elapsed * TICK_MS), &next);
    if (log_state(g0, next) < 0)
        return;
    log_phases(n, &h->state, &next);
    h->state = next;
    h->looked_at = n->now;
    if (c.kind == HEAL_CHANGE_NONE)
        return;
    if ((c.kind == HEAL_CHANGE_HOME ? change_home : change_voters)(g0, &c) == 0)
        node_log(n, LOG_INFO, "heal gid=%u from=%u to=%u why=\"%s\"", c.gid, c.from, c.to, c.why);
}

/* --- time ------------------------------------------------------------------------------------- */

bool heal_is_settled(const struct group *g0)
{
    /* A new leader does not know yet who answers it. */
    if (!g0->heal || g0->node->now - g0->heal->began_at < down_ticks(g0->node))
        return false;
    const struct raft_conf *conf = raft_get_conf(g0->raft);
    const struct raft_conf *applied = raft_conf_at(g0->raft, g0->applied);
    return g0->applied >= g0->heal->proposed && !replicas_is_busy(g0) && !g0->change &&
           conf->n_outgoing == 0 && applied && memcmp(applied, conf, sizeof(*conf)) == 0 &&
           !group_is_full(g0) && !group_hands_over(g0);
}

static void heal_tick(struct group *g)
{
    struct node *n = g->node;
    if (g->gid != 0 || n->now % LOOK_TICKS != 0 || !g->leading || !group_is_leader(g) ||
        !level_floor_is_passed(n))
        return;
    if (!g->heal) {
        g->heal = g_new0(struct heal, 1);
        g->heal->began_at = g->heal->looked_at = n->now;
        heal_state_decode(record_applied(g, HEAL_RECORD), &g->heal->state);
    }
    if (heal_is_settled(g) && !record_learner(g))
        look(g);
}

static void heal_yield(struct group *g)
{
    g_free(TAKE(g->heal));
}

const struct replica_part heal_part = {
    .destroy = heal_yield,
    .tick = heal_tick,
    .house = heal_house,
    .yield = heal_yield,
};
