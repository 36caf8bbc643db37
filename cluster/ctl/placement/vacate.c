/* SPDX-License-Identifier: Apache-2.0 */
#include <inttypes.h>
#include <stdio.h>
#include "cluster/base/placement/capacity.h"
#include "cluster/base/clock.h"
#include "cluster/ctl/placement/vacate.h"
#include "cluster/ctl/placement/homes.h"
#include "cluster/ctl/placement/moves_await.h"
#include "cluster/survey/records.h"

#define ASK_MS  1000
#define TELL_MS 10000

struct vacate {
    struct client *client;
    uint32_t node;
    enum vacate_mode mode;
    uint64_t received; /* by all nodes, when they were last asked */
    unsigned least;    /* the fewest groups that were seen left; UINT32_MAX: none was seen */
    struct homes now;
    struct capacity plan; /* the groups as they shall live; the nodes that may take a replica */
};

static bool has(const struct group_member *all, uint32_t n, uint32_t node)
{
    for (uint32_t i = 0; i < n; i++)
        if (all[i].node == node)
            return true;
    return false;
}

static bool lacks_candidate(const struct vacate *d, const struct answers *answers)
{
    for (const struct answer *a = answers->all; a < answers->all + answers->n; a++)
        if (a->error < 0 && capacity_node_of(&d->plan, a->node)->usable && a->node != d->node)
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
        b->nodes[i].usable &= b->nodes[i].id != d->node;
    return 0;
}

/* Groups that can move and have a replica there, now or by what was asked for. */
static unsigned count_left(const struct vacate *d)
{
    unsigned n = 0;
    for (uint32_t i = 0; i < d->plan.n_groups; i++) {
        const struct group_place *g = &d->now.groups.groups[i];
        n += !d->plan.groups[i].silent &&
             (has(g->home, g->n_home, d->node) || has(g->held, g->n_held, d->node));
    }
    return n;
}

/* The node to take the replica of `from`; 0: no other node answers. -ERR_NO_SPACE. */
static int choose_target(struct vacate *d, const struct capacity_group *h, uint32_t from,
                         uint32_t *ret, struct errmsg *msg)
{
    struct capacity unlimited = d->plan;
    capacity_ignore_room(&unlimited);
    uint32_t to = planner_choose(&d->plan, h, from), wanted = planner_choose(&unlimited, h, from);
    if (to == 0 && wanted != 0) {
        g_autofree char *text = balance_space_text(&d->plan, h->gid, wanted);
        return errmsg_set(msg, -ERR_NO_SPACE,
                          "%s; no other node can take it, so free space or add a node", text);
    }
    capacity_charge(&d->plan, to, h->bytes);
    *ret = to;
    return 0;
}

/* A node that the planner was moving the group away from, and that still has its replica; or 0. */
static uint32_t former_holder(const struct vacate *d, const struct capacity_group *h,
                              const struct group_place *g)
{
    for (uint32_t i = 0; homes_are_automatic(&d->now) && i < g->n_held; i++) {
        const uint32_t id = g->held[i].node;
        if (!node_set_has(&h->home, id) && capacity_node_of(&d->plan, id)->usable &&
            placement_cost(&d->plan.zones, &h->home, d->node, id) <= 0)
            return id;
    }
    return 0;
}

/* Or the planner would fill the node again if this command is interrupted. */
static int mark_leaving(struct vacate *d, struct errmsg *msg)
{
    g_autofree char *name = g_strdup_printf("n%" PRIu32, d->node);
    return record_put(d->client, BALANCE_LEAVING_RECORD, bytes_str(name), clock_deadline(TELL_MS),
                      msg);
}

/* These two return 1 if they have changed *h. */
static int plan_away(struct vacate *d, struct capacity_group *h, const struct group_place *g,
                     struct errmsg *msg)
{
    bool drops = d->mode == VACATE_FOR_SUCCESSOR && h->home.n <= PLACEMENT_REPLICAS;
    uint32_t to = former_holder(d, h, g);
    int err = drops || to != 0 ? 0 : choose_target(d, h, d->node, &to, msg);
    if (err < 0)
        return err;
    h->home = node_set_replace(&h->home, d->node, to);
    if (h->home.n == 0)
        return errmsg_set(msg, -ERR_INVALID, "n%u has the only replica of group %" PRIu32, d->node,
                          h->gid);
    return 1;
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
        if (to == 0)
            continue;
        h->home = node_set_replace(&h->home, h->home.ids[i], to);
        return 1;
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

/* Nothing moves unless every replica has a place. */
static int send_all_away(struct vacate *d, struct errmsg *msg)
{
    bool taken[GROUPS_MAX] = {false};
    const struct capacity_group *changed[GROUPS_MAX];
    unsigned n = 0;
    for (unsigned left = d->plan.n_groups; left > 0; left--) {
        const unsigned i = take_heaviest(&d->plan, taken);
        struct capacity_group *h = &d->plan.groups[i];
        const struct group_place *g = &d->now.groups.groups[i];
        int changes = 0;
        if (!h->silent && node_set_has(&h->home, d->node))
            changes = plan_away(d, h, g, msg);
        else if (!h->silent && has(g->held, g->n_held, d->node))
            changes = plan_elsewhere(d, h, msg);
        if (changes < 0)
            return changes;
        if (changes)
            changed[n++] = h;
    }
    int err = n > 0 && homes_are_automatic(&d->now) ? mark_leaving(d, msg) : 0;
    for (unsigned i = 0; i < n && err == 0; i++)
        err = homes_ask(d->client, changed[i], msg);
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

static int vacate_step(void *arg, bool last_chance, struct errmsg *msg)
{
    struct vacate *d = arg;
    int err = vacate_look(d, msg);
    if (err < 0)
        return err;
    const unsigned left = count_left(d);
    if (left == 0)
        return MOVES_DONE;
    const bool fewer = left < d->least;
    if (fewer) { /* `least` never rises: somebody may send replicas here for ever */
        printf("  %u %s a replica on n%u%s\n", left, left == 1 ? "group has" : "groups have",
               d->node, d->mode == VACATE_MOVE ? ": it moves to another node" : "");
        (void)fflush(stdout);
        (void)is_copying(d);
        d->least = left;
    }
    err = send_all_away(d, msg);
    if (err < 0)
        return err;
    return fewer || (last_chance && is_copying(d)) ? MOVES_ADVANCED : MOVES_STALLED;
}

static int vacate_all(struct vacate *d, unsigned timeout_s, struct errmsg *msg)
{
    const int state = moves_await(vacate_step, d, timeout_s, msg);
    if (state != MOVES_STALLED)
        return state < 0 ? state : d->least == UINT32_MAX;
    const unsigned left = count_left(d);
    return errmsg_set(msg, -ERR_TIMEOUT,
                      "%u %s a replica left there, and none has moved for %u s: a node is down, or "
                      "another command is moving replicas there (see raftfsctl status)",
                      left, left == 1 ? "group has" : "groups have", timeout_s);
}

int vacate_node(struct client *c, uint32_t node, enum vacate_mode mode, unsigned timeout_s,
                struct errmsg *msg)
{
    struct vacate d = {.client = c, .node = node, .mode = mode, .least = UINT32_MAX};
    int err = vacate_all(&d, timeout_s, msg);
    homes_finish(&d.now);
    return err;
}
