/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/node/member/heal_plan.h"

#define VOTERS_MIN 3

struct plan {
    const struct capacity *view;
    const struct heal_timers *timers;
    const struct heal_state *before;
    struct heal_state after;
    struct node_set voters; /* of group 0 */
    struct heal_change change;
};

static struct heal_node *entry_of(struct plan *p, uint32_t id)
{
    for (unsigned i = 0; i < p->after.n_nodes; i++)
        if (p->after.nodes[i].node == id)
            return &p->after.nodes[i];
    return NULL;
}

static bool is_due(const struct plan *p, uint32_t id)
{
    const struct heal_node *e = heal_state_node(&p->after, id);
    return e && e->phase == HEAL_DUE && p->after.pause == HEAL_NOT_PAUSED;
}

static bool is_usable(const struct capacity_node *m)
{
    return m->up && m->caught_up && !m->drained;
}

/* False: another change was chosen before this one. */
static bool choose_change(struct plan *p, uint32_t gid, const struct node_set *now, uint32_t from,
                          uint32_t to, const char *why)
{
    if (p->change.kind != HEAL_CHANGE_NONE)
        return false;
    p->change = (struct heal_change){
        .kind = gid == 0 ? HEAL_CHANGE_VOTERS : HEAL_CHANGE_HOME,
        .gid = gid,
        .from = from,
        .to = to,
        .nodes = node_set_replace(now, from, to),
        .why = why,
    };
    return true;
}

static void note_group(struct plan *p, uint32_t gid, enum heal_status status, uint32_t from,
                       uint32_t to)
{
    unsigned at = p->after.n_groups++;
    for (; at > 0 && p->after.groups[at - 1].gid > gid; at--)
        p->after.groups[at] = p->after.groups[at - 1];
    p->after.groups[at] =
        (struct heal_group){.gid = gid, .status = (uint8_t)status, .from = from, .to = to};
}

/* The move that healing has begun in the group; NULL: there is none, or it is over. */
static const struct heal_group *move_of(const struct plan *p, const struct capacity_group *g)
{
    const struct heal_group *e = heal_state_group(p->before, g->gid);
    bool moves = e && e->status == HEAL_REBUILDING && !node_set_has(&g->home, e->from) &&
                 node_set_has(&g->held, e->from);
    return moves ? e : NULL;
}

/* --- nodes that are down ---------------------------------------------------------------------- */

static bool is_target(const struct plan *p, const struct capacity_group *g, uint32_t id)
{
    const struct heal_group *move = move_of(p, g);
    return move && move->to == id;
}

/* Does a group count on the node? as_target: also if it only waits for the node's new replica. */
static bool is_needed(const struct plan *p, const struct capacity_node *m, bool as_target)
{
    for (unsigned i = 0; i < p->view->n_groups; i++) {
        const struct capacity_group *g = &p->view->groups[i];
        if ((node_set_has(&g->home, m->id) || node_set_has(&g->held, m->id)) &&
            (as_target || !is_target(p, g, m->id)))
            return true;
    }
    return m->voter;
}

/* The host alone does not tell, because NAT gives several machines one address. */
static bool is_one_machine(const struct zones *z, const uint32_t *nodes, unsigned n)
{
    for (unsigned i = 1; i < n; i++)
        if (!zones_same_host(z, nodes[0], nodes[i]))
            return false;
    return zones_count(z, nodes, n) == 1;
}

static enum heal_pause pause_of(const struct plan *p)
{
    const struct capacity *v = p->view;
    uint32_t up[NODES_MAX], down[NODES_MAX];
    unsigned n_up = 0, n_down = 0;
    for (unsigned i = 0; i < v->n_nodes; i++) {
        if (v->nodes[i].up)
            up[n_up++] = v->nodes[i].id;
        else if (is_needed(p, &v->nodes[i], false))
            down[n_down++] = v->nodes[i].id;
    }
    if (n_down == 0 || (is_one_machine(&v->zones, down, n_down) &&
                        zones_count(&v->zones, up, n_up) >= PLACEMENT_REPLICAS))
        return HEAL_NOT_PAUSED;
    bool whole_zone = zones_name(&v->zones, down[0]) && zones_count(&v->zones, down, n_down) == 1 &&
                      zones_shared(&v->zones, down[0], up, n_up) == 0;
    if (whole_zone)
        return HEAL_PAUSED_ZONE;
    return n_down > 1 ? HEAL_PAUSED_NODES : HEAL_NOT_PAUSED;
}

static void count_down_time(const struct plan *p, const struct capacity_node *m,
                            uint32_t elapsed_ms, struct heal_node *e)
{
    uint32_t limit_ms = p->timers->heal_after_ms;
    if (m->drained) {
        e->phase = HEAL_DRAINED;
        e->down_ms = 0;
        return;
    }
    if (!is_needed(p, m, true)) {
        e->phase = HEAL_DONE;
        return;
    }
    bool counted = e->phase == HEAL_WAITING && p->after.pause == HEAL_NOT_PAUSED;
    if (counted && e->down_ms < limit_ms)
        e->down_ms += MIN(elapsed_ms, limit_ms - e->down_ms);
    e->phase = limit_ms > 0 && e->down_ms >= limit_ms ? HEAL_DUE : HEAL_WAITING;
}

static void plan_nodes(struct plan *p, uint32_t elapsed_ms)
{
    const struct capacity *v = p->view;
    p->after.pause = pause_of(p);
    for (unsigned i = 0; i < v->n_nodes; i++) {
        const struct capacity_node *m = &v->nodes[i];
        const struct heal_node *before = heal_state_node(p->before, m->id);
        struct heal_node e = before ? *before : (struct heal_node){.node = m->id};
        if (m->voter) {
            e.demoted = false;
            e.substitute = 0;
        }
        if (m->up) {
            e.phase = HEAL_UP;
            e.down_ms = 0;
        } else {
            count_down_time(p, m, elapsed_ms, &e);
        }
        if (e.demoted || (!m->up && (before || p->timers->heal_after_ms > 0)))
            p->after.nodes[p->after.n_nodes++] = e;
    }
}

/* --- group 0 ---------------------------------------------------------------------------------- */

static bool has_majority(const struct capacity *v, const struct node_set *voters)
{
    unsigned ready = 0;
    for (unsigned i = 0; i < voters->n; i++)
        ready += capacity_node_of(v, voters->ids[i])->up &&
                 capacity_node_of(v, voters->ids[i])->caught_up;
    return ready * 2 > voters->n;
}

/* A joint configuration needs both majorities, and cannot be taken back. */
static bool may_change_voters(const struct plan *p, uint32_t from, uint32_t to)
{
    const struct node_set next = node_set_replace(&p->voters, from, to);
    return has_majority(p->view, &p->voters) && has_majority(p->view, &next);
}

static void voter_candidates(const struct capacity *v, struct placement *ret)
{
    *ret = (struct placement){.zones = &v->zones};
    for (unsigned i = 0; i < v->n_nodes; i++)
        if (is_usable(&v->nodes[i]) && !v->nodes[i].full)
            placement_add(ret, v->nodes[i].id, 0);
}

static void demote_voter(struct plan *p, struct heal_node *e)
{
    const struct node_set rest = node_set_replace(&p->voters, e->node, 0);
    struct placement candidates;
    voter_candidates(p->view, &candidates);
    /* An even number of voters tolerates no more failures than one voter fewer. */
    bool enough = rest.n >= VOTERS_MIN;
    uint32_t substitute = enough && rest.n % 2 == 1 ? 0 : placement_choose(&candidates, &rest);
    if (substitute == 0 && !enough) {
        note_group(p, 0, HEAL_NO_NODE, e->node, 0);
    } else if (!may_change_voters(p, e->node, substitute)) {
        note_group(p, 0, HEAL_NO_MAJORITY, e->node, 0);
    } else if (choose_change(p, 0, &p->voters, e->node, substitute, "the voter is down")) {
        e->demoted = true;
        e->substitute = substitute;
    }
}

static void restore_voter(struct plan *p, struct heal_node *e)
{
    uint32_t from = node_set_has(&p->voters, e->substitute) ? e->substitute : 0;
    if (from == 0 && p->voters.n == VOTERS_MAX)
        e->demoted = false; /* its seat was given to another node */
    else if (may_change_voters(p, from, e->node))
        (void)choose_change(p, 0, &p->voters, from, e->node, "the node has returned");
}

static void spread_voters(struct plan *p)
{
    struct placement candidates;
    uint32_t from, to;
    voter_candidates(p->view, &candidates);
    for (unsigned i = 0; i < p->view->n_nodes; i++)
        if (!is_usable(&p->view->nodes[i]) && is_needed(p, &p->view->nodes[i], true))
            return;
    if (placement_spread(&candidates, &p->voters, &from, &to))
        (void)choose_change(p, 0, &p->voters, from, to, "too many voters share a zone");
}

static void limit_votes_of_zones(struct plan *p)
{
    struct placement candidates = {.zones = &p->view->zones};
    uint32_t from, to;
    for (unsigned i = 0; i < p->view->n_nodes; i++) {
        const struct capacity_node *m = &p->view->nodes[i];
        if (is_usable(m) && (m->voter || !m->full))
            placement_add(&candidates, m->id, 0);
    }
    if (placement_votes(&candidates, &p->voters, &from, &to))
        (void)choose_change(p, 0, &p->voters, from, to, "a zone has half of the votes");
}

static void plan_voters(struct plan *p)
{
    const struct capacity *v = p->view;
    for (unsigned i = 0; i < v->n_nodes; i++) {
        const struct capacity_node *m = &v->nodes[i];
        struct heal_node *e = entry_of(p, m->id);
        if (m->voter && is_due(p, m->id))
            demote_voter(p, e);
        else if (e && e->demoted && is_usable(m))
            restore_voter(p, e);
    }
    if (p->voters.n == VOTERS_MAX)
        spread_voters(p);
    if (!p->timers->zones_changing)
        limit_votes_of_zones(p);
}

/* --- other groups ----------------------------------------------------------------------------- */

/* The bytes of the replicas that are on their way to the node. */
static uint64_t incoming_bytes(const struct capacity *v, uint32_t id)
{
    uint64_t bytes = 0;
    for (unsigned i = 0; i < v->n_groups; i++) {
        const struct capacity_group *g = &v->groups[i];
        if (node_set_has(&g->home, id) && !node_set_has(&g->voters, id))
            bytes += MIN(g->bytes, UINT64_MAX - bytes);
    }
    return bytes;
}

static bool has_space(const struct capacity *v, const struct capacity_node *m,
                      const struct capacity_group *g)
{
    if (node_set_has(&g->voters, m->id))
        return true; /* it has the replica still */
    uint64_t incoming = incoming_bytes(v, m->id);
    return capacity_can_receive(m, m->room - MIN(m->room, incoming), g->bytes);
}

static unsigned zone_count(const struct capacity *v)
{
    uint32_t all[NODES_MAX];
    for (unsigned i = 0; i < v->n_nodes; i++)
        all[i] = v->nodes[i].id;
    return zones_count(&v->zones, all, v->n_nodes);
}

/* The node to take the place of `from` in the group's home; 0: there is none, for *ret_why. */
static uint32_t choose_target(const struct capacity *v, const struct capacity_group *g,
                              uint32_t from, enum heal_status *ret_why)
{
    const struct node_set rest = node_set_replace(&g->home, from, 0);
    struct placement candidates = {.zones = &v->zones};
    const unsigned n_zones = zone_count(v);
    struct loads loads;
    capacity_weigh(v, &loads);
    *ret_why = HEAL_NO_NODE;
    for (unsigned i = 0; i < v->n_nodes; i++) {
        const struct capacity_node *m = &v->nodes[i];
        const struct node_set next = node_set_replace(&g->home, from, m->id);
        if (!is_usable(m) || !m->reported || node_set_has(&g->home, m->id) ||
            placement_crowds_zone(&v->zones, n_zones, &g->home, &next))
            continue;
        *ret_why = HEAL_NO_SPACE;
        if (has_space(v, m, g))
            placement_add(&candidates, m->id, capacity_rank(v, &loads, i, g->weight));
    }
    return placement_choose(&candidates, &rest);
}

/* A node of the group's home, other than `but`, that does not vote yet; 0: there is none. */
static uint32_t newcomer(const struct capacity_group *g, uint32_t but)
{
    for (unsigned i = 0; i < g->home.n; i++)
        if (g->home.ids[i] != but && !node_set_has(&g->voters, g->home.ids[i]))
            return g->home.ids[i];
    return 0;
}

static void begin_move(struct plan *p, const struct capacity_group *g, uint32_t from)
{
    enum heal_status why = HEAL_NO_MAJORITY;
    uint32_t to = 0;
    if (node_set_has(&g->voters, from) && newcomer(g, from) != 0)
        why = HEAL_OTHER_CHANGE;
    else if (g->voters.n > 0)
        to = choose_target(p->view, g, from, &why);
    if (to == 0)
        note_group(p, g->gid, why, from, 0);
    else if (choose_change(p, g->gid, &g->home, from, to, "the node is down"))
        note_group(p, g->gid, HEAL_REBUILDING, from, to);
}

/* Changes the move's target if that has failed, or is not needed any more. */
static void watch_move(struct plan *p, const struct capacity_group *g, uint32_t from, uint32_t to)
{
    const struct capacity_node *source = capacity_node_of(p->view, from);
    bool returned = source->up && node_set_has(&g->caught_up, from);
    bool failed = is_due(p, to) || capacity_node_of(p->view, to)->full;
    enum heal_status unused;
    if (returned) {
        (void)choose_change(p, g->gid, &g->home, to, from, "the node has returned");
    } else if (failed) {
        uint32_t other = is_due(p, from) ? choose_target(p->view, g, to, &unused) : 0;
        if (choose_change(p, g->gid, &g->home, to, other ? other : from,
                          "the new node is down or full"))
            to = other ? other : to;
    }
    note_group(p, g->gid, HEAL_REBUILDING, from, to);
}

static uint32_t due_node(const struct plan *p, const struct node_set *nodes)
{
    for (unsigned i = 0; i < nodes->n; i++)
        if (is_due(p, nodes->ids[i]))
            return nodes->ids[i];
    return 0;
}

static void plan_group(struct plan *p, const struct capacity_group *g)
{
    const struct heal_group *move = move_of(p, g);
    uint32_t due = due_node(p, &g->home), to = newcomer(g, 0);
    if (!p->timers->has_reports || (move && g->voters.n == 0)) {
        if (move)
            note_group(p, g->gid, HEAL_REBUILDING, move->from, move->to);
        return;
    }
    /* The move is no longer a swap of one node for another if it is done, or if an administrator
     * has changed more than its target. */
    bool one_for_one = move && node_set_has(&g->voters, move->from) && to != 0 &&
                       newcomer(g, to) == 0 && g->home.n == g->voters.n;
    if (one_for_one)
        watch_move(p, g, move->from, to);
    else if (due != 0)
        begin_move(p, g, due);
    else if (move)
        note_group(p, g->gid, HEAL_REBUILDING, move->from, move->to);
}

static void plan_groups(struct plan *p)
{
    const struct capacity *v = p->view;
    const struct capacity_group *heaviest[GROUPS_MAX];
    const unsigned n = v->n_groups;
    for (unsigned i = 0; i < n; i++) {
        unsigned at = i;
        for (; at > 0 && heaviest[at - 1]->weight < v->groups[i].weight; at--)
            heaviest[at] = heaviest[at - 1];
        heaviest[at] = &v->groups[i];
    }
    for (unsigned i = 0; i < n; i++)
        plan_group(p, heaviest[i]);
}

struct heal_change heal_plan(const struct capacity *v, const struct heal_timers *timers,
                             uint32_t elapsed_ms, struct heal_state *state)
{
    struct plan p = {.view = v, .timers = timers, .before = state};
    for (unsigned i = 0; i < v->n_nodes; i++)
        if (v->nodes[i].voter)
            p.voters = node_set_replace(&p.voters, 0, v->nodes[i].id);
    plan_nodes(&p, elapsed_ms);
    plan_voters(&p);
    plan_groups(&p);
    *state = p.after;
    return p.change;
}
