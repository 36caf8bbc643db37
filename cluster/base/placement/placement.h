/* SPDX-License-Identifier: Apache-2.0 */
/*
 * placement.h - which node gets a replica, or a vote in group 0. A new cluster's groups, `group
 * create`, `rebalance`, `node remove` and healing all choose here. Pure.
 *
 * The rule: the node whose zone has the fewest of the group's members; among those the one with the
 * lowest load; among those the one that was added first. The caller decides which nodes are
 * candidates at all: those that are up, not drained, and have the space.
 */
#pragma once

#include "cluster/base/proto/zones.h"

#define PLACEMENT_REPLICAS 3 /* of a group, unless an administrator asks for another number */

/* Percent of a disk that new replicas leave free, so that `health` does not warn of it. */
#define PLACEMENT_SPACE_KEPT 10
uint64_t placement_kept(uint64_t disk_bytes); /* the same in bytes */

/* How many of these free bytes a move may take: all but `kept`; or a hundredth, so that a small cluster on
 * a crowded disk can still be changed. */
uint64_t placement_space(uint64_t free, uint64_t kept);

/* A few nodes, such as the members of a group. */
struct node_set {
    unsigned n;
    uint32_t ids[VOTERS_MAX];
};

struct node_set node_set_of(const uint32_t *ids, unsigned n); /* n is at most VOTERS_MAX */
bool node_set_has(const struct node_set *s, uint32_t node);
bool node_set_equal(const struct node_set *a, const struct node_set *b); /* in any order */
/* A copy with `to` in the place of `from`. from 0: one node more; to 0: one fewer. */
struct node_set node_set_replace(const struct node_set *s, uint32_t from, uint32_t to);

struct placement {
    const struct zones *zones; /* borrowed */
    unsigned n;
    uint32_t nodes[NODES_MAX];
    unsigned loads[NODES_MAX]; /* the replicas that each has, or its placement_fill */
};

/* A node's fill (capacity.h) as a load. */
unsigned placement_fill(double weight, uint64_t size);
void placement_add(struct placement *p, uint32_t node, unsigned load);
/* The best candidate to join these members; 0: every candidate is a member already. */
uint32_t placement_choose(const struct placement *p, const struct node_set *members);
/* Do the members share a zone although they need not? Then replacing *ret_from by the candidate
 * *ret_to spreads them better. Only a member that is a candidate itself is replaced. */
bool placement_spread(const struct placement *p, const struct node_set *members, uint32_t *ret_from,
                      uint32_t *ret_to);
/* How many more pairs of members share a zone once `to` has replaced `from`; negative: fewer. */
int placement_cost(const struct zones *z, const struct node_set *members, uint32_t from,
                   uint32_t to);

/* A voter whose zone has half of the votes or more, so that the others are no majority without that
 * zone; 0: there is none. Of several, the one with the highest id. */
uint32_t placement_decisive(const struct zones *z, const struct node_set *voters);
/* Does the change put more of a group's members together, so that it cannot do without one zone,
 * although the cluster's n_zones would be enough to avoid that? */
bool placement_crowds_zone(const struct zones *z, unsigned n_zones, const struct node_set *before,
                           const struct node_set *after);
/* The next step towards voters of group 0 that can do without any one zone: a promotion (*ret_from 0) if
 * that is enough, else a swap, else a demotion (*ret_to 0), which leaves three voters or more. False:
 * none is needed; or the candidates are in fewer than three zones, or lack one of the voters. */
bool placement_votes(const struct placement *p, const struct node_set *voters, uint32_t *ret_from,
                     uint32_t *ret_to);
