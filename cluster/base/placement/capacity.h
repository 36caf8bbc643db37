/* SPDX-License-Identifier: Apache-2.0 */
/*
 * capacity.h - the model of placement: a cluster's nodes, groups and disks. Pure. All sizes are in bytes.
 *
 * Automatic placement (planner.h) works on a model with shards. Group 0's leader assembles it, and sends it
 * to `raftfsctl` and the status page. Healing (node/member/heal_plan.h) and `raftfsctl` itself
 * (ctl/placement/balance.h) move whole replicas, also before any shard is measured. Their models have no
 * shards, and each group carries its own size.
 *
 *   size     of a node: what its replicas could hold
 *   maximum  the most data that these nodes could hold, with all copies in different zones
 *   weight   of a shard: its size in a cluster that is filled to the maximum. New data spreads evenly, so
 *            that is its bytes plus an equal part of the rest. Shards thus move while they are small.
 *   load     of a node: the weight of its shards
 *   fill     load / size. A node with a fill above 1 is full before the cluster reaches its maximum.
 *
 * Moves that are under way count as done.
 */
#pragma once

#include "cluster/base/msg.h"
#include "cluster/base/placement/placement.h"

/* The record of group 0 that says who places data. Without it, the administrator does. */
#define BALANCE_MODE_RECORD "balance/mode"
#define BALANCE_AUTO        "auto"
#define BALANCE_MANUAL      "manual"

/* The nodes that `raftfsctl node remove` has begun to empty, as "n4 n5". The planner
 * gives them nothing. */
#define BALANCE_LEAVING_RECORD "balance/leaving"
#define TOO_LARGE_ALL          1 /* their `too_large` */

/* The planner numbers its groups from GID_MAX down to this, out of the way of scripts. */
#define PLANNER_GID_MIN (GID_MAX + 1 - (GROUPS_MAX - GROUPS_MANUAL_MAX))

#define CAPACITY_BYTES_MAX (UINT64_C(1) << 52) /* of a disk or a shard, so that no sum overflows */
#define CAPACITY_ROOM_ANY  UINT64_MAX          /* the room of a node whose disk sets no limit */

struct capacity_node {
    uint32_t id;
    bool usable;   /* it is up and not drained, so it may give and receive data */
    uint64_t size; /* 0: unknown */
    uint64_t room; /* free now; less than size minus data while garbage is not collected */
    uint64_t kept; /* of the room, which moves leave free (PLACEMENT_SPACE_KEPT) */
    /* It gets no move of this size or more, whatever the other figures say; 0: there is no such bound.
     * Garbage that is never collected, here or in the files that are sent, takes space, too. */
    uint64_t too_large;
    /* Only heal_view_cluster sets the rest. Healing goes by these, and not by `usable`. */
    bool voter, caught_up; /* in group 0 */
    bool up, drained;
    bool reported; /* `room` and `full` are known */
    bool full;     /* it should not go on receiving replicas */
};

struct capacity_group {
    uint32_t gid;
    struct node_set home;
    /* The rest is zero in a model that has shards, and is not part of the message. */
    bool silent;    /* most of its holders are away or removed, so it cannot move */
    uint64_t bytes; /* of one replica; 0: unknown */
    double weight;  /* 0: unknown */
    /* Only heal_view_cluster sets these. */
    struct node_set held;              /* kv/meta/groups.h */
    struct node_set voters, caught_up; /* empty without a report from its leader */
};

struct capacity_shard {
    unsigned group; /* its index in `groups` */
    uint64_t bytes;
};

/* How nodes are compared: by their fill, or by their number of replicas. */
enum capacity_measure { BY_BYTES, BY_COUNT };

/* In a model that has shards, every node of a home is among `nodes`. */
struct capacity {
    enum capacity_measure measure;
    unsigned n_nodes, n_groups, n_shards;
    struct capacity_node nodes[NODES_MAX];
    struct capacity_group
        groups[GROUPS_MAX]; /* never group 0; with shards, those that may own any */
    struct capacity_shard shards[SHARDS_MAX];
    struct zones zones;
    uint32_t next_gid; /* for a new group; below PLANNER_GID_MIN: there may be none */
    bool started;      /* the planner has made a step, and not yet run out of them */
};

/* Their indexes; n_nodes or n_groups if there is no such one. */
unsigned capacity_node_index(const struct capacity *c, uint32_t id);
unsigned capacity_group_index(const struct capacity *c, uint32_t gid);

/* The node; or one that is all zero, and so neither up nor usable. */
const struct capacity_node *capacity_node_of(const struct capacity *c, uint32_t id);
const struct capacity_group *capacity_group_of(const struct capacity *c,
                                               uint32_t gid); /* or NULL */

/* Has the node the space for so many bytes, if `free` bytes of its disk are free? */
bool capacity_can_receive(const struct capacity_node *n, uint64_t free, uint64_t bytes);
/* Takes bytes that are on their way to a node off its room, if the node is listed. */
void capacity_charge(struct capacity *c, uint32_t id, uint64_t bytes);
/* Gives every node CAPACITY_ROOM_ANY, to find the moves that only a lack of room prevents. */
void capacity_ignore_room(struct capacity *c);

/* What follows from a struct capacity, by the same indexes. */
struct loads {
    uint64_t bytes, maximum; /* of the cluster, with one copy */
    double growth;           /* a shard's weight, less its bytes */
    struct load {
        unsigned shards;
        uint64_t bytes;
        double weight;
        unsigned replicas; /* of groups that are not silent */
    } nodes[NODES_MAX], groups[GROUPS_MAX];
};
void capacity_weigh(const struct capacity *c, struct loads *ret);
/* The load for placement_add of the node with this index: its replicas, or its fill with `more` weight. */
unsigned capacity_rank(const struct capacity *c, const struct loads *l, unsigned node, double more);

/* How much data the cluster holds when its first node is full. */
uint64_t capacity_usable(const struct capacity *c);
/* A node whose replicas the others lack the space for, if it is lost; 0: there is none. Nodes that
 * nothing could replace, whatever the space, do not count. */
uint32_t capacity_unhealable(const struct capacity *c);

/* Fills in those fields of a message, with lists in the arena; zones are borrowed from c. */
void capacity_encode(const struct capacity *c, struct arena *a, struct msg_capacity_reply *m);
/* False: the message contradicts itself, and *c is unusable. */
bool capacity_decode(const struct msg_capacity_reply *m, struct capacity *c);
