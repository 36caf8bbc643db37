/* SPDX-License-Identifier: Apache-2.0 */
#include <inttypes.h>
#include <stdio.h>
#include "cluster/base/placement/capacity.h"
#include "cluster/base/clock.h"
#include "cluster/base/search.h"
#include "cluster/base/text/key_text.h"
#include "cluster/ctl/placement/vacate.h"
#include "cluster/client/await.h"
#include "cluster/ctl/placement/homes.h"
#include "cluster/survey/records.h"

#define ASK_MS  1000
#define TELL_MS 10000
#define LOOK_US 200000

struct vacate {
    struct client *client;
    const struct leavers *nodes;
    const char *names; /* "n4, n5" */
    enum vacate_mode mode;
    uint64_t received; /* by all nodes, when they were last asked */
    unsigned least;    /* the fewest groups that were seen left; UINT32_MAX: none was seen */
    struct homes now;
    struct capacity plan; /* the groups as they shall live; the nodes that may take a replica */
};

static bool leaves(const struct vacate *d, uint32_t node)
{
    return ids_have(d->nodes->ids, d->nodes->n, node);
}

static bool any_leaves(const struct vacate *d, const struct group_member *all, uint32_t n)
{
    for (uint32_t i = 0; i < n; i++)
        if (leaves(d, all[i].node))
            return true;
    return false;
}

static struct node_set without_leavers(const struct vacate *d, const struct node_set *home)
{
    struct node_set rest = {0};
    for (unsigned i = 0; i < home->n; i++)
        if (!leaves(d, home->ids[i]))
            rest.ids[rest.n++] = home->ids[i];
    return rest;
}

static bool lacks_candidate(const struct vacate *d, const struct answers *answers)
{
    for (const struct answer *a = answers->all; a < answers->all + answers->n; a++)
        if (a->error < 0 && capacity_node_of(&d->plan, a->node)->usable && !leaves(d, a->node))
            return true;
    return false;
}

static int vacate_look(struct vacate *d, struct errmsg *msg)
{
    struct answers CLEANUP(answers_finish) all = {0};
    struct capacity *b = &d->plan;
    int err = homes_look(d->client, &d->now, msg);
    if (err < 0)
        return err;
    homes_balance(&d->now, b);
    answers_ask(d->client, ASK_MS, &all);
    if (lacks_candidate(d, &all)) /* a node without figures would pass for one with space */
        answers_ask(d->client, AWAY_MS, &all);
    homes_weigh(&all, b);
    homes_weigh_by_fill(d->client, &d->now, b);
    for (unsigned i = 0; i < b->n_nodes; i++)
        b->nodes[i].usable &= !leaves(d, b->nodes[i].id);
    return 0;
}

/* Groups that can move and have a replica there, now or by what was asked for. */
static unsigned count_left(const struct vacate *d)
{
    unsigned n = 0;
    for (uint32_t i = 0; i < d->plan.n_groups; i++) {
        const struct group_place *g = &d->now.groups.groups[i];
        n += !d->plan.groups[i].silent &&
             (any_leaves(d, g->home, g->n_home) || any_leaves(d, g->held, g->n_held));
    }
    return n;
}

/* The zones of nodes that are away count, too, although the plan does not list those nodes. */
static bool is_too_crowded(const struct vacate *d, const struct node_set *before,
                           const struct node_set *after)
{
    const struct msg_members_reply *r = &d->now.members.reply;
    const struct zones *z = &d->plan.zones;
    uint32_t staying[NODES_MAX];
    unsigned n = 0;
    for (const struct member *m = r->members; m < r->members + r->n_members; m++)
        if (m->roles != 0 && !leaves(d, m->node))
            staying[n++] = m->node;
    return d->mode == VACATE_MOVE &&
           placement_crowds_zone(z, zones_count(z, staying, n), before, after);
}

/* The node to take the replica of `from`; 0: no other node answers. -ERR_NO_SPACE. */
static int choose_target(struct vacate *d, const struct capacity_group *h, uint32_t from,
                         uint32_t *ret, struct errmsg *msg)
{
    struct capacity unlimited = d->plan;
    struct capacity_group rest = *h;
    capacity_ignore_room(&unlimited);
    rest.home = without_leavers(d, &h->home);
    const uint32_t to = planner_choose(&d->plan, &rest, from);
    const uint32_t wanted = planner_choose(&unlimited, &rest, from);
    if (to == 0 && wanted != 0) {
        g_autofree char *text = balance_space_text(&d->plan, h->gid, wanted);
        return errmsg_set(msg, -ERR_NO_SPACE,
                          "%s; no other node can take it, so free space or add a node", text);
    }
    *ret = to;
    return 0;
}

/* A node that the planner was moving the group away from, and that still has its replica; or 0. */
static uint32_t former_holder(const struct vacate *d, const struct capacity_group *h,
                              const struct group_place *g, uint32_t from)
{
    for (uint32_t i = 0; homes_are_automatic(&d->now) && i < g->n_held; i++) {
        const uint32_t id = g->held[i].node;
        if (!node_set_has(&h->home, id) && capacity_node_of(&d->plan, id)->usable &&
            placement_cost(&d->plan.zones, &h->home, from, id) <= 0)
            return id;
    }
    return 0;
}

/* Without the mark, the planner would fill the nodes again if this command is interrupted. */
static int mark_leaving(struct vacate *d, struct errmsg *msg)
{
    g_autofree char *names =
        nodes_text(d->nodes->ids, d->nodes->n, " ");
    return record_put(d->client, BALANCE_LEAVING_RECORD, bytes_str(names), clock_deadline(TELL_MS),
                      msg);
}

static int check_home(const struct vacate *d, const struct node_set *before,
                      const struct capacity_group *h, const struct group_place *g,
                      struct errmsg *msg)
{
    unsigned while_moving = h->home.n;
    for (uint32_t i = 0; i < g->n_held; i++)
        while_moving += !node_set_has(&h->home, g->held[i].node);
    if (h->home.n == 0)
        return errmsg_set(msg, -ERR_INVALID, "%s %s of group %" PRIu32, d->names,
                          d->nodes->n == 1 ? "has the only replica" : "have all replicas", h->gid);
    if (while_moving >= VOTERS_MAX && d->nodes->n > 1)
        return errmsg_set(msg, -ERR_TOO_BIG, "group %" PRIu32 " cannot move so many replicas at once, so remove fewer nodes first", h->gid);
    if (!is_too_crowded(d, before, &h->home))
        return 0;
    const char *zone = zones_name(&d->plan.zones, placement_decisive(&d->plan.zones, &h->home));
    return errmsg_set(msg, -ERR_CONFIG,
                      "group %" PRIu32 " would stop if zone %s failed: no node in another zone is up, not drained and has "
                      "the space for its replica; provide one, or give --force", h->gid, zone);
}

/* These two change h->home. */
static int plan_away(struct vacate *d, struct capacity_group *h, const struct group_place *g,
                     struct errmsg *msg)
{
    const struct node_set before = h->home;
    const bool drops = d->mode == VACATE_FOR_SUCCESSOR && before.n <= PLACEMENT_REPLICAS;
    for (const uint32_t *from = before.ids; from < before.ids + before.n; from++) {
        if (!leaves(d, *from))
            continue;
        uint32_t to = former_holder(d, h, g, *from);
        if (to == 0 && !drops) {
            int err = choose_target(d, h, *from, &to, msg);
            if (err < 0)
                return err;
            capacity_charge(&d->plan, to, h->bytes);
        }
        h->home = node_set_replace(&h->home, *from, to);
    }
    return check_home(d, &before, h, g, msg);
}

static bool may_keep(const struct vacate *d, uint32_t node)
{
    return capacity_node_index(&d->plan, node) < d->plan.n_nodes;
}

/* The group was sent to a node that does not answer any more: chooses another one. */
static int plan_elsewhere(struct vacate *d, struct capacity_group *h, struct errmsg *msg)
{
    for (unsigned i = 0; i < h->home.n; i++) {
        uint32_t to = 0;
        int err = may_keep(d, h->home.ids[i]) ? 0 : choose_target(d, h, h->home.ids[i], &to, msg);
        if (err < 0)
            return err;
        const struct node_set next = node_set_replace(&h->home, h->home.ids[i], to);
        if (to == 0 || is_too_crowded(d, &h->home, &next))
            continue;
        capacity_charge(&d->plan, to, h->bytes);
        h->home = next;
        break;
    }
    return 0;
}

/* Large replicas choose first, for they have the fewest places to go. */
static unsigned take_heaviest(const struct capacity *b, bool taken[GROUPS_MAX])
{
    unsigned best = 0;
    for (unsigned i = 1; i < b->n_groups; i++)
        if (!taken[i] && (taken[best] || b->groups[i].weight > b->groups[best].weight))
            best = i;
    taken[best] = true;
    return best;
}

static void warn_of_weaker_home(const struct vacate *d, const struct node_set *before,
                                const struct capacity_group *h)
{
    homes_warn_of_crowding(&d->plan.zones, before, h);
    if (d->mode != VACATE_FOR_SUCCESSOR && h->home.n < MIN(before->n, PLACEMENT_REPLICAS))
        (void)ctl_error("warning: group %" PRIu32 " keeps only %u of its %u copies: no other node is available", h->gid, h->home.n, before->n);
}

/* Nothing moves unless every replica has a place. */
static int send_all_away(struct vacate *d, struct errmsg *msg)
{
    bool taken[GROUPS_MAX] = {false};
    const struct capacity_group *changed[GROUPS_MAX];
    struct node_set before[GROUPS_MAX];
    unsigned n = 0;
    for (unsigned left = d->plan.n_groups; left > 0; left--) {
        const unsigned i = take_heaviest(&d->plan, taken);
        struct capacity_group *h = &d->plan.groups[i];
        const struct group_place *g = &d->now.groups.groups[i];
        int err = 0;
        before[n] = h->home;
        if (!h->silent && any_leaves(d, g->home, g->n_home))
            err = plan_away(d, h, g, msg);
        else if (!h->silent && any_leaves(d, g->held, g->n_held))
            err = plan_elsewhere(d, h, msg);
        if (err < 0)
            return err;
        if (!node_set_equal(&before[n], &h->home))
            changed[n++] = h;
    }
    int err = n > 0 && homes_are_automatic(&d->now) ? mark_leaving(d, msg) : 0;
    for (unsigned i = 0; i < n && err == 0; i++) {
        err = homes_ask(d->client, changed[i], msg);
        if (err == 0)
            warn_of_weaker_home(d, &before[i], changed[i]);
    }
    return err == -ERR_BUSY ? 0 : err; /* at the next look */
}

/* Have bytes arrived since the last call? A large replica takes longer than any time-out. */
static bool is_copying(struct vacate *d)
{
    struct answers CLEANUP(answers_finish) all = {0};
    uint64_t before = d->received;
    answers_ask(d->client, ASK_MS, &all);
    d->received = homes_bytes_received(&all);
    return d->received > before;
}

/* Does a node answer that the plan does not list yet? It may be in the zone that a group needs. */
static bool is_catching_up(const struct vacate *d)
{
    const struct msg_members_reply *r = &d->now.members.reply;
    for (const struct member *m = r->members; m < r->members + r->n_members; m++)
        if (m->roles != 0 && m->heard_ms < AWAY_MS && !leaves(d, m->node) && !may_keep(d, m->node))
            return true;
    return false;
}

static int vacate_step(void *arg, bool last_chance, struct errmsg *msg)
{
    struct vacate *d = arg;
    int err = vacate_look(d, msg);
    if (err < 0)
        return err;
    const unsigned left = count_left(d);
    if (left == 0)
        return AWAIT_DONE;
    err = send_all_away(d, msg);
    if (err == -ERR_CONFIG && !last_chance && is_catching_up(d))
        return AWAIT_STALLED;
    if (err < 0)
        return err;
    const bool fewer = left < d->least;
    if (fewer) { /* `least` never rises: somebody may send replicas here for ever */
        printf("  %u %s a replica on %s%s\n", left, left == 1 ? "group has" : "groups have",
               d->names, d->mode != VACATE_FOR_SUCCESSOR ? ": it moves to another node" : "");
        (void)fflush(stdout);
        (void)is_copying(d);
        d->least = left;
    }
    return fewer || (last_chance && is_copying(d)) ? AWAIT_ADVANCED : AWAIT_STALLED;
}

static int vacate_all(struct vacate *d, unsigned timeout_s, struct errmsg *msg)
{
    const int state = await(vacate_step, d, timeout_s, LOOK_US, msg);
    if (state != AWAIT_STALLED)
        return state < 0 ? state : d->least == UINT32_MAX;
    const unsigned left = count_left(d);
    return errmsg_set(msg, -ERR_TIMEOUT,
                      "%u %s a replica left there, and none has moved for %u s: a node is down, or "
                      "another command is moving replicas there (see raftfsctl status)",
                      left, left == 1 ? "group has" : "groups have", timeout_s);
}

int vacate_nodes(struct client *c, const struct leavers *nodes, enum vacate_mode mode,
                 unsigned timeout_s, struct errmsg *msg)
{
    g_autofree char *names = nodes_text(nodes->ids, nodes->n, ", ");
    struct vacate d = {.client = c, .nodes = nodes, .names = names, .mode = mode, .least = UINT32_MAX};
    int err = vacate_all(&d, timeout_s, msg);
    homes_finish(&d.now);
    return err;
}
