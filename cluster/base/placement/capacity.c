/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/base/placement/capacity.h"

#include <stdlib.h>

unsigned capacity_node_index(const struct capacity *c, uint32_t id)
{
    unsigned i = 0;
    while (i < c->n_nodes && c->nodes[i].id != id)
        i++;
    return i;
}

unsigned capacity_group_index(const struct capacity *c, uint32_t gid)
{
    unsigned i = 0;
    while (i < c->n_groups && c->groups[i].gid != gid)
        i++;
    return i;
}

const struct capacity_node *capacity_node_of(const struct capacity *c, uint32_t id)
{
    static const struct capacity_node absent = {0};
    const unsigned i = capacity_node_index(c, id);
    return i < c->n_nodes ? &c->nodes[i] : &absent;
}

const struct capacity_group *capacity_group_of(const struct capacity *c, uint32_t gid)
{
    const unsigned i = capacity_group_index(c, gid);
    return i < c->n_groups ? &c->groups[i] : NULL;
}

bool capacity_can_receive(const struct capacity_node *n, uint64_t free, uint64_t bytes)
{
    return !n->full && bytes < placement_space(free, n->kept) &&
           (n->too_large == 0 || MAX(bytes, TOO_LARGE_ALL) < n->too_large);
}

void capacity_charge(struct capacity *c, uint32_t id, uint64_t bytes)
{
    const unsigned i = capacity_node_index(c, id);
    if (i < c->n_nodes && c->nodes[i].room != CAPACITY_ROOM_ANY)
        c->nodes[i].room -= MIN(c->nodes[i].room, bytes);
}

void capacity_ignore_room(struct capacity *c)
{
    for (unsigned i = 0; i < c->n_nodes; i++)
        c->nodes[i].room = CAPACITY_ROOM_ANY;
}

/* --- loads ------------------------------------------------------------------------------------ */

/* Returns the number of zones. With too few for one copy in each, every node counts as one. */
static unsigned zone_sizes(const struct capacity *c, uint64_t sizes[NODES_MAX])
{
    const char *names[NODES_MAX];
    unsigned n = 0;
    for (unsigned i = 0; i < c->n_nodes; i++) {
        const char *name = zones_name(&c->zones, c->nodes[i].id);
        unsigned k = name ? 0 : n;
        while (k < n && g_strcmp0(names[k], name) != 0)
            k++;
        if (k == n) {
            names[n] = name;
            sizes[n++] = 0;
        }
        sizes[k] += c->nodes[i].size;
    }
    if (n >= PLACEMENT_REPLICAS)
        return n;
    for (unsigned i = 0; i < c->n_nodes; i++)
        sizes[i] = c->nodes[i].size;
    return c->n_nodes;
}

static int largest_first(const void *a, const void *b)
{
    const uint64_t *x = a, *y = b;
    return (*x < *y) - (*x > *y);
}

/* The k largest zones hold k copies at most, so the others must hold the rest. */
static uint64_t maximum_of(const struct capacity *c)
{
    uint64_t sizes[NODES_MAX], rest = 0;
    const unsigned n = zone_sizes(c, sizes), copies = MIN(n, PLACEMENT_REPLICAS);
    qsort(sizes, n, sizeof(sizes[0]), largest_first);
    for (unsigned i = 0; i < n; i++)
        rest += sizes[i];
    uint64_t maximum = rest;
    for (unsigned k = 0; k < copies; rest -= sizes[k++])
        maximum = MIN(maximum, rest / (copies - k));
    return maximum;
}

static void load_add(struct load *to, const struct load *more)
{
    to->shards += more->shards;
    to->bytes += more->bytes;
    to->weight += more->weight;
    to->replicas += more->replicas;
}

void capacity_weigh(const struct capacity *c, struct loads *ret)
{
    *ret = (struct loads){.maximum = maximum_of(c)};
    for (const struct capacity_shard *s = c->shards; s < c->shards + c->n_shards; s++) {
        load_add(&ret->groups[s->group], &(struct load){.shards = 1, .bytes = s->bytes});
        ret->bytes += s->bytes;
    }
    ret->growth = (double)(ret->maximum - MIN(ret->bytes, ret->maximum)) / MAX(c->n_shards, 1);
    for (unsigned i = 0; i < c->n_groups; i++) {
        const struct capacity_group *g = &c->groups[i];
        struct load *group = &ret->groups[i];
        group->weight = (double)group->bytes + ret->growth * group->shards;
        load_add(group,
                 &(struct load){.bytes = g->bytes, .weight = g->weight, .replicas = !g->silent});
        for (unsigned k = 0; k < g->home.n; k++) {
            const unsigned node = capacity_node_index(c, g->home.ids[k]);
            if (node < c->n_nodes)
                load_add(&ret->nodes[node], group);
        }
    }
}

unsigned capacity_rank(const struct capacity *c, const struct loads *l, unsigned node, double more)
{
    if (c->measure == BY_COUNT)
        return l->nodes[node].replicas;
    return placement_fill(l->nodes[node].weight + more, c->nodes[node].size);
}

uint64_t capacity_usable(const struct capacity *c)
{
    struct loads l;
    capacity_weigh(c, &l);
    uint64_t more = CAPACITY_BYTES_MAX * NODES_MAX;
    for (unsigned i = 0; i < c->n_nodes; i++) {
        const uint64_t left = c->nodes[i].size - MIN(l.nodes[i].bytes, c->nodes[i].size);
        if (l.nodes[i].shards > 0)
            more = MIN(more, left * c->n_shards / l.nodes[i].shards);
    }
    return l.bytes + more;
}

/* --- healing, as cluster/node/member/heal_plan.c would do it ---------------------------------- */

/* False: some node could take the replica, but none has the space. */
static bool rebuild_replica(const struct capacity *c, struct loads *l, unsigned group,
                            uint32_t lost)
{
    const struct node_set *home = &c->groups[group].home, rest = node_set_replace(home, lost, 0);
    const struct load *replica = &l->groups[group];
    struct placement candidates = {.zones = &c->zones};
    bool possible = false;
    for (unsigned i = 0; i < c->n_nodes; i++) {
        const struct capacity_node *n = &c->nodes[i];
        if (node_set_has(home, n->id) || placement_cost(&c->zones, home, lost, n->id) > 0)
            continue;
        possible = true;
        if (replica->bytes < placement_space(n->size - MIN(l->nodes[i].bytes, n->size), n->kept))
            placement_add(&candidates, n->id, capacity_rank(c, l, i, replica->weight));
    }
    const uint32_t to = placement_choose(&candidates, &rest);
    if (to != 0)
        load_add(&l->nodes[capacity_node_index(c, to)], replica);
    return to != 0 || !possible;
}

static bool can_heal(const struct capacity *c, uint32_t lost)
{
    struct loads l;
    capacity_weigh(c, &l);
    for (;;) {
        struct load *largest = NULL;
        for (unsigned i = 0; i < c->n_groups; i++)
            if (node_set_has(&c->groups[i].home, lost) && l.groups[i].shards > 0 &&
                (!largest || l.groups[i].weight > largest->weight))
                largest = &l.groups[i];
        if (!largest)
            return true;
        if (!rebuild_replica(c, &l, (unsigned)(largest - l.groups), lost))
            return false;
        largest->shards = 0;
    }
}

uint32_t capacity_unhealable(const struct capacity *c)
{
    for (unsigned i = 0; i < c->n_nodes; i++)
        if (!can_heal(c, c->nodes[i].id))
            return c->nodes[i].id;
    return 0;
}

/* --- as a message ----------------------------------------------------------------------------- */

void capacity_encode(const struct capacity *c, struct arena *a, struct msg_capacity_reply *m)
{
    m->next_gid = c->next_gid;
    m->started = c->started;
    m->disks = arena_array(a, m->n_disks = c->n_nodes, sizeof(*m->disks));
    m->groups = arena_array(a, m->n_groups = c->n_groups, sizeof(*m->groups));
    m->shards = arena_array(a, m->n_shards = c->n_shards, sizeof(*m->shards));
    for (unsigned i = 0; i < c->n_nodes; i++) {
        const struct capacity_node *n = &c->nodes[i];
        const char *zone = zones_name(&c->zones, n->id);
        m->disks[i] = (struct disk_size){
            n->id, n->usable, n->size, n->room, n->kept, n->too_large, bytes_str(zone ? zone : "")};
    }
    for (unsigned i = 0; i < c->n_groups; i++) {
        const struct node_set *home = &c->groups[i].home;
        struct group_member *members = arena_array(a, home->n, sizeof(*members));
        for (unsigned k = 0; k < home->n; k++)
            members[k].node = home->ids[k];
        m->groups[i] =
            (struct group_place){.gid = c->groups[i].gid, .n_home = home->n, .home = members};
    }
    for (unsigned i = 0; i < c->n_shards; i++)
        m->shards[i] =
            (struct shard_size){(uint16_t)i, c->groups[c->shards[i].group].gid, c->shards[i].bytes};
}

static bool decode_group(const struct group_place *m, struct capacity *c)
{
    struct capacity_group *g = &c->groups[c->n_groups++];
    g->gid = m->gid;
    for (uint32_t k = 0; k < m->n_home; k++) {
        const uint32_t id = m->home[k].node;
        if (capacity_node_index(c, id) == c->n_nodes || node_set_has(&g->home, id))
            return false;
        g->home.ids[g->home.n++] = id;
    }
    return true;
}

bool capacity_decode(const struct msg_capacity_reply *m, struct capacity *c)
{
    *c = (struct capacity){.next_gid = m->next_gid, .started = m->started != 0};
    for (uint32_t i = 0; i < m->n_disks; i++) {
        const struct disk_size *d = &m->disks[i];
        if (d->node == 0 || capacity_node_index(c, d->node) < c->n_nodes ||
            MAX(d->size, MAX(d->room, d->kept)) > CAPACITY_BYTES_MAX)
            return false;
        c->nodes[c->n_nodes++] = (struct capacity_node){d->node, d->usable != 0, d->size,
                                                        d->room, d->kept,        d->too_large};
        zones_add(&c->zones, d->node, d->zone);
    }
    for (uint32_t i = 0; i < m->n_groups; i++)
        if (!decode_group(&m->groups[i], c))
            return false;
    for (uint32_t i = 0; i < m->n_shards; i++) {
        const unsigned group = capacity_group_index(c, m->shards[i].gid);
        if (group == c->n_groups || m->shards[i].bytes > CAPACITY_BYTES_MAX)
            return false;
        c->shards[c->n_shards++] = (struct capacity_shard){group, m->shards[i].bytes};
    }
    return true;
}
