/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/base/placement/placement.h"

#include <string.h>
#include "cluster/base/search.h"

uint64_t placement_kept(uint64_t disk_bytes)
{
    return disk_bytes / 100 * PLACEMENT_SPACE_KEPT;
}

uint64_t placement_space(uint64_t free, uint64_t kept)
{
    return MAX(free - MIN(free, kept), free / 100);
}

unsigned placement_fill(double weight, uint64_t size)
{
    return (unsigned)MIN(weight / (double)MAX(size, 1) * 1e4, 1e9);
}

struct node_set node_set_of(const uint32_t *ids, unsigned n)
{
    struct node_set s = {.n = n};
    ASSERT(n <= VOTERS_MAX);
    memcpy(s.ids, ids, n * sizeof(s.ids[0]));
    return s;
}

bool node_set_has(const struct node_set *s, uint32_t node)
{
    return ids_have(s->ids, s->n, node);
}

bool node_set_equal(const struct node_set *a, const struct node_set *b)
{
    for (unsigned i = 0; i < a->n; i++)
        if (!node_set_has(b, a->ids[i]))
            return false;
    return a->n == b->n;
}

struct node_set node_set_replace(const struct node_set *s, uint32_t from, uint32_t to)
{
    struct node_set result = {0};
    for (unsigned i = 0; i < s->n; i++) {
        uint32_t node = s->ids[i] == from ? to : s->ids[i];
        if (node != 0)
            result.ids[result.n++] = node;
    }
    if (from == 0 && to != 0) {
        ASSERT(result.n < VOTERS_MAX);
        result.ids[result.n++] = to;
    }
    return result;
}

void placement_add(struct placement *p, uint32_t node, unsigned load)
{
    ASSERT(p->n < NODES_MAX);
    p->nodes[p->n] = node;
    p->loads[p->n++] = load;
}

uint32_t placement_choose(const struct placement *p, const struct node_set *members)
{
    uint32_t best = 0;
    unsigned best_shared = 0, best_load = 0;
    for (unsigned i = 0; i < p->n; i++) {
        if (node_set_has(members, p->nodes[i]))
            continue;
        unsigned shared = zones_shared(p->zones, p->nodes[i], members->ids, members->n);
        if (best != 0 &&
            (shared > best_shared || (shared == best_shared && p->loads[i] >= best_load)))
            continue;
        best = p->nodes[i];
        best_shared = shared;
        best_load = p->loads[i];
    }
    return best;
}

int placement_cost(const struct zones *z, const struct node_set *members, uint32_t from,
                   uint32_t to)
{
    const struct node_set rest = node_set_replace(members, from, 0);
    return (int)zones_shared(z, to, rest.ids, rest.n) -
           (int)zones_shared(z, from, rest.ids, rest.n);
}

bool placement_spread(const struct placement *p, const struct node_set *members, uint32_t *ret_from,
                      uint32_t *ret_to)
{
    int best_cost = 0;
    unsigned best_load = 0;
    for (unsigned i = 0; i < p->n; i++) {
        uint32_t from = p->nodes[i];
        if (!node_set_has(members, from))
            continue;
        const struct node_set rest = node_set_replace(members, from, 0);
        uint32_t to = placement_choose(p, &rest); /* `from` itself, if no other is left */
        int cost = placement_cost(p->zones, members, from, to);
        if (cost >= 0 || cost > best_cost || (cost == best_cost && p->loads[i] <= best_load))
            continue;
        best_cost = cost;
        best_load = p->loads[i];
        *ret_from = from;
        *ret_to = to;
    }
    return best_cost < 0;
}

uint32_t placement_decisive(const struct zones *z, const struct node_set *voters)
{
    uint32_t found = 0;
    for (unsigned i = 0; i < voters->n; i++)
        if (2 * (1 + zones_shared(z, voters->ids[i], voters->ids, voters->n)) >= voters->n)
            found = MAX(found, voters->ids[i]);
    return found;
}

static unsigned pairs_sharing_a_zone(const struct zones *z, const struct node_set *members)
{
    unsigned pairs = 0;
    for (unsigned i = 0; i < members->n; i++)
        pairs += zones_shared(z, members->ids[i], members->ids, i);
    return pairs;
}

bool placement_crowds_zone(const struct zones *z, unsigned n_zones, const struct node_set *before,
                           const struct node_set *after)
{
    return n_zones >= PLACEMENT_REPLICAS && placement_decisive(z, after) != 0 &&
           pairs_sharing_a_zone(z, after) > pairs_sharing_a_zone(z, before);
}

static bool promotion_is_enough(const struct zones *z, const struct node_set *voters, uint32_t node)
{
    if (voters->n == VOTERS_MAX)
        return false;
    const struct node_set more = node_set_replace(voters, 0, node);
    return placement_decisive(z, &more) == 0;
}

bool placement_votes(const struct placement *p, const struct node_set *voters, uint32_t *ret_from,
                     uint32_t *ret_to)
{
    uint32_t from = placement_decisive(p->zones, voters);
    if (from == 0 || voters->n < 2 || p->zones->n == 0 ||
        zones_count(p->zones, p->nodes, p->n) < PLACEMENT_REPLICAS)
        return false;
    for (unsigned i = 0; i < voters->n; i++)
        if (!ids_have(p->nodes, p->n, voters->ids[i]))
            return false;
    uint32_t to = placement_choose(p, voters);
    if (to != 0 && promotion_is_enough(p->zones, voters, to))
        from = 0;
    else if (to != 0 && placement_cost(p->zones, voters, from, to) >= 0)
        to = 0;
    *ret_from = from;
    *ret_to = to;
    return true;
}
