/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/base/placement/planner.h"

#define FILL_HIGH 1.035 /* above it a node is overloaded */
#define FILL_LOW  0.5
#define MARGIN    0.03 /* a receiver stays this far below the fill that the giver had */
/* Until the planner has started, these three are so much more tolerant; and the limit of a group. */
#define FILL_SLACK  0.025
#define LIMIT_SLACK 0.1
#define GAIN_MIN    1e-9 /* above rounding errors */
/* Bounds the time of planner_run, whatever the input. */
#define STEPS_MAX (4 * SHARDS_MAX)

/* Where a shard may go, in the order of preference. */
enum target { TO_USED_GROUP, TO_EMPTY_GROUP, TO_EMPTIEST_NODES, TARGETS };

/* Nodes and groups are indexes, except in a struct node_set. */
struct search {
    const struct capacity *c;
    struct loads loads;
    /* Moves must fit a node's room, and not its size less its data. Automatic placement does not ask
     * for that: space that is freed late should delay a step, not lead to another one. */
    bool by_room;
    double slack, limit;
    unsigned fullest[NODES_MAX];                        /* the nodes, by falling fill */
    unsigned smallest[GROUPS_MAX], largest[GROUPS_MAX]; /* shard of each group that has any */
    bool found;
    double gain; /* of the best step so far */
    struct planner_step best;
};

static double size_of(const struct search *s, unsigned node)
{
    return (double)MAX(s->c->nodes[node].size, 1);
}

static double fill_with(const struct search *s, unsigned node, double more)
{
    return (s->loads.nodes[node].weight + more) / size_of(s, node);
}

static double shard_weight(const struct search *s, unsigned shard)
{
    return (double)s->c->shards[shard].bytes + s->loads.growth;
}

static bool is_overloaded(const struct search *s, unsigned node)
{
    return fill_with(s, node, 0) > FILL_HIGH + s->slack;
}

static bool can_receive(const struct search *s, unsigned node, uint64_t bytes)
{
    const struct capacity_node *n = &s->c->nodes[node];
    const uint64_t left = n->size - MIN(s->loads.nodes[node].bytes, n->size);
    return n->usable && capacity_can_receive(n, s->by_room ? n->room : left, bytes);
}

static unsigned count_usable(const struct capacity *c, const struct node_set *nodes)
{
    unsigned n = 0;
    for (unsigned i = 0; i < nodes->n; i++)
        n += capacity_node_of(c, nodes->ids[i])->usable;
    return n;
}

/* How much the sum of load * load / size falls for each byte of a weight that changes its home. */
static double gain_of(const struct search *s, double weight, const struct node_set *old,
                      const struct node_set *new)
{
    double gain = 0;
    for (unsigned i = 0; i < old->n; i++)
        if (!node_set_has(new, old->ids[i]))
            gain += fill_with(s, capacity_node_index(s->c, old->ids[i]), -weight / 2);
    for (unsigned i = 0; i < new->n; i++)
        if (!node_set_has(old, new->ids[i]))
            gain -= fill_with(s, capacity_node_index(s->c, new->ids[i]), weight / 2);
    return 2 * gain;
}

static bool relieves(const struct search *s, unsigned node, double weight,
                     const struct node_set *old, const struct node_set *new)
{
    const double highest = fill_with(s, node, 0) - MARGIN - s->slack;
    for (unsigned i = 0; i < new->n; i++)
        if (!node_set_has(old, new->ids[i]) &&
            fill_with(s, capacity_node_index(s->c, new->ids[i]), weight) >= highest)
            return false;
    return !node_set_has(new, s->c->nodes[node].id) && gain_of(s, weight, old, new) > GAIN_MIN;
}

static void offer(struct search *s, double gain, struct planner_step step)
{
    if (s->found && gain <= s->gain)
        return;
    s->found = true;
    s->gain = gain;
    s->best = step;
}

/* The usable ones among `members`, and the nodes that have the space for this load. */
static void list_candidates(const struct search *s, const struct node_set *members,
                            const struct load *load, struct placement *ret)
{
    *ret = (struct placement){.zones = &s->c->zones};
    for (unsigned i = 0; i < s->c->n_nodes; i++) {
        const struct capacity_node *n = &s->c->nodes[i];
        const bool member = node_set_has(members, n->id);
        if (member ? n->usable : can_receive(s, i, load->bytes))
            placement_add(ret, n->id, capacity_rank(s->c, &s->loads, i, member ? 0 : load->weight));
    }
}

/* --- replicas --------------------------------------------------------------------------------- */

static struct planner_step replica_step(const struct search *s, unsigned group, uint32_t from,
                                        uint32_t to)
{
    return (struct planner_step){
        .kind = PLAN_REPLICA,
        .group = group,
        .home = node_set_replace(&s->c->groups[group].home, from, to),
        .from = from,
        .to = to,
        .bytes = s->loads.groups[group].bytes,
    };
}

static bool can_move_replicas(const struct search *s, unsigned group)
{
    const struct node_set *home = &s->c->groups[group].home;
    if (s->c->measure == BY_COUNT)
        return !s->c->groups[group].silent;
    return 2 * count_usable(s->c, home) > home->n;
}

static void restore_redundancy(struct search *s, unsigned group)
{
    const struct node_set *home = &s->c->groups[group].home;
    struct placement candidates;
    uint32_t from = 0, to = 0;
    if (zones_count(&s->c->zones, home->ids, home->n) >= MAX(home->n, PLACEMENT_REPLICAS) ||
        !can_move_replicas(s, group))
        return;
    list_candidates(s, home, &s->loads.groups[group], &candidates);
    if (home->n < PLACEMENT_REPLICAS)
        to = placement_choose(&candidates, home);
    if (to != 0 || placement_spread(&candidates, home, &from, &to))
        offer(s, from == 0, replica_step(s, group, from, to));
}

static void move_replica(struct search *s, unsigned group, unsigned node, bool may_overload)
{
    const struct node_set *home = &s->c->groups[group].home;
    const struct load *load = &s->loads.groups[group];
    for (unsigned i = 0; i < s->c->n_nodes; i++) {
        if (!is_overloaded(s, node) && fill_with(s, i, 0) >= FILL_LOW - s->slack)
            continue;
        if (!may_overload && fill_with(s, i, load->weight) > FILL_HIGH)
            continue;
        const struct planner_step step =
            replica_step(s, group, s->c->nodes[node].id, s->c->nodes[i].id);
        if (!node_set_has(home, step.to) && can_receive(s, i, load->bytes) &&
            relieves(s, node, load->weight, home, &step.home) && can_move_replicas(s, group) &&
            placement_cost(&s->c->zones, home, step.from, step.to) <= 0)
            offer(s, gain_of(s, load->weight, home, &step.home), step);
    }
}

/* Offers the first replica that can go from one node to the other without harm to its zones. */
static void move_any_replica(struct search *s, unsigned giver, unsigned receiver, double gain)
{
    const uint32_t from = s->c->nodes[giver].id, to = s->c->nodes[receiver].id;
    for (unsigned group = 0; group < s->c->n_groups && gain > s->gain; group++) {
        const struct node_set *home = &s->c->groups[group].home;
        if (node_set_has(home, from) && !node_set_has(home, to) && can_move_replicas(s, group) &&
            can_receive(s, receiver, s->loads.groups[group].bytes) &&
            placement_cost(&s->c->zones, home, from, to) <= 0)
            offer(s, gain, replica_step(s, group, from, to));
    }
}

/* --- shards ----------------------------------------------------------------------------------- */

/* `node`: the one that the move has to relieve; NULL: none. */
static bool suits_shard(const struct search *s, unsigned shard, const unsigned *node,
                        const struct node_set *home)
{
    const struct capacity *c = s->c;
    const struct node_set *old = &c->groups[c->shards[shard].group].home;
    if (node && !relieves(s, *node, shard_weight(s, shard), old, home))
        return false;
    for (unsigned i = 0; i < home->n; i++)
        if (!can_receive(s, capacity_node_index(c, home->ids[i]), c->shards[shard].bytes))
            return false;
    return home->n >= old->n && count_usable(c, old) == old->n &&
           zones_count(&c->zones, home->ids, home->n) >= zones_count(&c->zones, old->ids, old->n);
}

static struct node_set emptiest_nodes(const struct search *s, unsigned shard)
{
    const struct load load = {1, s->c->shards[shard].bytes, shard_weight(s, shard)};
    struct node_set nodes = {0};
    struct placement candidates;
    list_candidates(s, &nodes, &load, &candidates);
    while (nodes.n < MIN(candidates.n, PLACEMENT_REPLICAS))
        nodes = node_set_replace(&nodes, 0, placement_choose(&candidates, &nodes));
    return nodes;
}

/* Offers a step that brings an empty group closer to this home. False: there is none. */
static bool move_empty_group(struct search *s, unsigned group, const struct node_set *home,
                             double gain)
{
    const struct node_set *now = &s->c->groups[group].home;
    if (s->loads.groups[group].shards > 0 || now->n != home->n || count_usable(s->c, now) < now->n)
        return false;
    for (const uint32_t *from = now->ids; from < now->ids + now->n; from++)
        for (const uint32_t *to = home->ids; to < home->ids + home->n; to++)
            if (!node_set_has(home, *from) && !node_set_has(now, *to) &&
                placement_cost(&s->c->zones, now, *from, *to) <= 0) {
                offer(s, gain, replica_step(s, group, *from, *to));
                return true;
            }
    return false;
}

static void provide_group(struct search *s, const struct node_set *home, double gain)
{
    const struct capacity *c = s->c;
    for (unsigned i = 0; i < c->n_groups; i++)
        if (move_empty_group(s, i, home, gain))
            return;
    if (c->next_gid >= PLANNER_GID_MIN && c->n_groups < MIN(2 * c->n_nodes, GROUPS_MAX - 1))
        offer(s, gain,
              (struct planner_step){.kind = PLAN_GROUP, .group = c->n_groups, .home = *home});
}

static void move_shard(struct search *s, unsigned group, const unsigned *node, enum target target)
{
    const struct node_set *old = &s->c->groups[group].home;
    struct planner_step step = {.kind = PLAN_SHARD, .shard = s->smallest[group]};
    const double weight = shard_weight(s, step.shard);
    step.bytes = s->c->shards[step.shard].bytes;
    if (target == TO_EMPTIEST_NODES) {
        const struct node_set home = emptiest_nodes(s, step.shard);
        if (suits_shard(s, step.shard, node, &home))
            provide_group(s, &home, gain_of(s, weight, old, &home));
        return;
    }
    for (; step.group < s->c->n_groups; step.group++) {
        const struct load *load = &s->loads.groups[step.group];
        step.home = s->c->groups[step.group].home;
        if ((load->shards == 0) == (target == TO_EMPTY_GROUP) && load->weight < s->limit &&
            suits_shard(s, step.shard, node, &step.home))
            offer(s, gain_of(s, weight, old, &step.home), step);
    }
}

static bool is_too_large(const struct search *s, unsigned group)
{
    const struct load *load = &s->loads.groups[group];
    return load->shards > 1 && load->weight - shard_weight(s, s->largest[group]) >
                                   s->limit * (s->c->started ? 1 : 1 + LIMIT_SLACK);
}

/* --- the next step ---------------------------------------------------------------------------- */

static double group_limit(const struct capacity *c, const struct loads *l)
{
    const double all = (double)MAX(l->maximum, l->bytes);
    /* Each node has every group, and so there is nothing to gain. */
    if (c->n_nodes <= PLACEMENT_REPLICAS)
        return all;
    return all / MIN(c->n_nodes - 1, GROUPS_MANUAL_MAX / 2);
}

static void search_init(struct search *s, const struct capacity *c)
{
    bool seen[GROUPS_MAX] = {false};
    *s = (struct search){
        .c = c, .by_room = c->measure == BY_COUNT, .slack = c->started ? 0 : FILL_SLACK};
    capacity_weigh(c, &s->loads);
    s->limit = group_limit(c, &s->loads);
    for (unsigned i = 0; i < c->n_shards; i++) {
        const unsigned group = c->shards[i].group;
        if (!seen[group] || c->shards[i].bytes < c->shards[s->smallest[group]].bytes)
            s->smallest[group] = i;
        if (!seen[group] || c->shards[i].bytes > c->shards[s->largest[group]].bytes)
            s->largest[group] = i;
        seen[group] = true;
    }
    for (unsigned i = 0; i < c->n_nodes; i++) {
        unsigned at = i;
        for (; at > 0 && fill_with(s, s->fullest[at - 1], 0) < fill_with(s, i, 0); at--)
            s->fullest[at] = s->fullest[at - 1];
        s->fullest[at] = i;
    }
}

static bool can_give(const struct search *s, unsigned node, unsigned group)
{
    return s->c->nodes[node].usable && s->loads.groups[group].shards > 0 &&
           node_set_has(&s->c->groups[group].home, s->c->nodes[node].id);
}

static void split_groups(struct search *s, enum target target)
{
    for (unsigned group = 0; group < s->c->n_groups; group++)
        if (is_too_large(s, group))
            move_shard(s, group, NULL, target);
}

static void spread_replicas(struct search *s, bool may_overload)
{
    for (unsigned i = 0; i < s->c->n_nodes && !s->found; i++)
        for (unsigned group = 0; group < s->c->n_groups; group++)
            if (can_give(s, s->fullest[i], group))
                move_replica(s, group, s->fullest[i], may_overload);
}

static void spread_shards(struct search *s, enum target target)
{
    for (unsigned i = 0; i < s->c->n_nodes && !s->found && is_overloaded(s, s->fullest[i]); i++)
        for (unsigned group = 0; group < s->c->n_groups; group++)
            if (can_give(s, s->fullest[i], group))
                move_shard(s, group, &s->fullest[i], target);
}

static void even_out_bytes(struct search *s)
{
    for (enum target t = 0; t < TARGETS && !s->found; t++)
        split_groups(s, t);
    spread_replicas(s, false);
    for (enum target t = 0; t < TARGETS; t++)
        spread_shards(s, t);
    spread_replicas(s, true);
}

static void even_out_counts(struct search *s)
{
    const struct load *loads = s->loads.nodes;
    for (unsigned from = 0; from < s->c->n_nodes; from++)
        for (unsigned to = 0; to < s->c->n_nodes; to++)
            if (s->c->nodes[from].usable && loads[from].replicas > loads[to].replicas + 1)
                move_any_replica(s, from, to, loads[from].replicas - loads[to].replicas);
}

static bool find_step(const struct capacity *c, void (*even_out)(struct search *s),
                      struct planner_step *ret)
{
    struct search s;
    search_init(&s, c);
    for (unsigned group = 0; group < c->n_groups; group++)
        restore_redundancy(&s, group);
    if (!s.found && even_out)
        even_out(&s);
    if (s.found)
        *ret = s.best;
    return s.found;
}

bool planner_next(const struct capacity *c, struct planner_step *ret)
{
    return find_step(c, c->measure == BY_COUNT ? even_out_counts : even_out_bytes, ret);
}

bool planner_next_repair(const struct capacity *c, struct planner_step *ret)
{
    return find_step(c, NULL, ret);
}

uint32_t planner_choose(const struct capacity *c, const struct capacity_group *g, uint32_t from)
{
    const struct node_set rest = node_set_replace(&g->home, from, 0);
    struct search s = {.c = c, .by_room = true};
    struct placement all, others = {.zones = &c->zones};
    capacity_weigh(c, &s.loads);
    list_candidates(&s, &g->home, &(struct load){.bytes = g->bytes, .weight = g->weight}, &all);
    for (unsigned i = 0; i < all.n; i++)
        if (all.nodes[i] != from)
            placement_add(&others, all.nodes[i], all.loads[i]);
    return placement_choose(&others, &rest);
}

void planner_apply(struct capacity *c, const struct planner_step *s)
{
    c->started = true;
    if (s->kind == PLAN_GROUP)
        c->groups[c->n_groups++].gid = c->next_gid--;
    if (s->kind == PLAN_SHARD)
        c->shards[s->shard].group = s->group;
    if (c->measure == BY_COUNT)
        capacity_charge(c, s->to, s->bytes);
    c->groups[s->group].home = s->home;
}

struct planner_totals planner_run(struct capacity *c)
{
    struct planner_totals t = {0};
    struct planner_step s;
    for (unsigned i = 0; i < STEPS_MAX && planner_next(c, &s); i++) {
        t.replicas += s.kind == PLAN_REPLICA;
        t.shards += s.kind == PLAN_SHARD;
        t.groups += s.kind == PLAN_GROUP;
        t.bytes += s.bytes * (s.kind == PLAN_SHARD ? s.home.n : 1);
        planner_apply(c, &s);
    }
    return t;
}
