/* SPDX-License-Identifier: Apache-2.0 */
/*
 * balance.h - which replicas have to move so that each group is spread over the zones, and the nodes
 * have equally many, give or take one, as far as the zones allow.
 *
 * First each group gets the replicas that it should have: PLACEMENT_REPLICAS, or one on each node. A
 * removed node may have left it with fewer, or it was made when there were no more nodes. Then
 * replicas that share a zone without need move apart. Then one after another goes from a node with
 * the most to one with the fewest: without zones there is no plan with fewer moves. Groups that
 * cannot move are left alone.
 *
 * A node gets a replica only if PLACEMENT_SPACE_KEPT of its disk stays free, as in healing; or if the
 * replica takes less than a hundredth of what is free, so that a small cluster on a crowded disk can
 * still be changed.
 */
#pragma once

#include "cluster/base/member.h"
#include "cluster/base/placement/placement.h"

#define AWAY_MS 5000 /* a node that was not heard for so long is left alone */

struct home {
    uint32_t gid;
    unsigned n;
    uint32_t nodes[VOTERS_MAX];
    bool silent; /* most of those that hold it are away or removed: it cannot move */
    uint64_t bytes; /* of one replica; 0: unknown */
    double weight;  /* base/placement/capacity.h; 0: unknown */
};

struct balance_disk {
    uint32_t node;
    uint64_t total, free; /* bytes; `free` less the replicas that are on their way there */
    uint64_t size;        /* base/placement/capacity.h; 0: unknown */
};

struct balance {
    unsigned n_nodes, n_drained, n_groups;
    uint32_t nodes[NODES_MAX];   /* that may be given replicas, or lose them */
    uint32_t drained[NODES_MAX]; /* they keep what they have, and get nothing */
    struct home groups[GROUPS_MAX];
    struct zones zones;
    unsigned n_disks;
    struct balance_disk disks[NODES_MAX]; /* a node that is not listed has space for anything */
    bool automatic;                       /* the planner evens out, so balance_step does not */
    bool weighed;                         /* nodes are chosen by their fill */
    uint32_t only_to; /* not 0: balance_step gives replicas to no other node */
};

struct balance_move {
    uint32_t gid, from, to; /* from 0: the group gets one more */
};

bool home_has(const struct home *h, uint32_t node);
/* from 0: the group gets one replica more; to 0: it has one less. */
void home_replace(struct home *h, uint32_t from, uint32_t to);

/* As the leader of group 0 tells it. A learner of group 0 that has caught up is as good a place as
 * a voter: of these there cannot be more than nine. It leaves `zones` empty. */
void balance_begin(struct balance *b, const struct msg_members_reply *members,
                   const struct msg_groups_reply *groups);
/* The node to take the place of `from` in the group, or with `from` 0 to join it (placement.h); 0:
 * there is none. */
uint32_t balance_choose(const struct balance *b, const struct home *h, uint32_t from);
/* Takes so many bytes off the node's free space. */
void balance_charge(struct balance *b, uint32_t node, uint64_t bytes);
/* "n4 lacks the space for a replica of group 2: ..."; g_free it. */
char *balance_space_text(const struct balance *b, uint32_t gid, uint32_t node);
/* Makes the next move in `groups`; false: all is balanced. */
bool balance_step(struct balance *b, struct balance_move *ret);

/* If fewer groups have joined than there are nodes, some node leads none: appends a line that says
 * what to run. Before any group has joined it appends nothing, for all data in group 0 may be what
 * is wanted. */
void balance_hint(const struct balance *b, const struct msg_config_reply *config, GString *out);
