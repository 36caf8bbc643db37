/* SPDX-License-Identifier: Apache-2.0 */
/*
 * status_groups.h - the groups, put together from what each node says of its replicas: which node
 * leads, how large and how busy they are, and how far the shards are that move between them. Pure.
 */
#pragma once

#include "cluster/base/msg.h"
#include "cluster/base/text/json.h"

/* cluster/raft's roles, as GROUP_STATUS carries them. */
enum { ROLE_LEADER = 3 };
const char *status_role(unsigned role);

struct status_node {
    uint32_t node;
    const struct msg_node_status_reply *reply; /* NULL: it did not answer */
    const struct msg_readiness_reply *readiness; /* NULL: the same */
    int error;                                   /* why it did not answer */
};

/* From this value of the counter write_wait_ms on, a link or disk is the limit. */
#define WRITE_WAIT_BUSY_MS 50

/* Its replica of this group; NULL: none, or no answer. */
const struct group_status *status_replica(const struct status_node *n, uint32_t gid);

struct group_view {
    uint32_t gid;
    uint32_t leader;                   /* of the highest term; 0: nobody says that it leads */
    const struct group_status *status; /* the leader's; without one the furthest; or all zero */
    bool silent;                       /* no node that answers has a replica */
    unsigned n_up;                     /* voters that the leader hears, itself included */
    bool quorum;
    uint64_t requests, load; /* of all replicas: some of them serve reads, too */
};

struct status_groups {
    const struct status_node *nodes; /* borrowed */
    unsigned n_nodes;
    unsigned heard_ms_max;
    GArray *all;                           /* struct group_view, by gid */
    const struct msg_groups_reply *places; /* borrowed; NULL: nobody tells where the groups live */
    const struct msg_config_reply *config; /* the latest; borrowed; NULL: it is not known */
    /* A replica may lack so many bytes and still count, while large writes wait at its leader. */
    uint64_t backlog_max;
};

/* A member counts as up if its leader heard it within so long. */
void status_groups_make(struct status_groups *g, const struct status_node *nodes, unsigned n,
                        unsigned heard_ms_max);
/* Adds what group 0 says: which groups there are, even if no node that answers has a replica, and
 * where they live. Drops groups that are gone. */
void status_groups_place(struct status_groups *g, const struct msg_groups_reply *places);
const struct group_place *status_place(const struct status_groups *g, uint32_t gid); /* or NULL */
void status_groups_finish(struct status_groups *g);
const struct group_view *status_group(const struct status_groups *g, uint32_t gid); /* or NULL */
const struct status_node *status_node(const struct status_groups *g, uint32_t node); /* or NULL */
/* It is group 0, has joined, or still hands shards over; or nobody knows. */
bool status_group_in_use(const struct status_groups *g, uint32_t gid);
/* All but group 0 are led, with a quorum. */
bool status_groups_well(const struct status_groups *g);
/* What its leader says of a member; NULL: nothing, or nobody leads. */
const struct member_status *status_member(const struct group_view *v, uint32_t node);
/* The average size of a shard of this group, in bytes. */
uint64_t status_shard_bytes(const struct status_groups *g, uint32_t gid);

/* A table with a line for each group. */
void status_groups_text(const struct status_groups *g, GString *out);
/* The shards that are on their way to this configuration, and how far they are. */
void status_moves_text(const struct status_groups *g, const struct msg_config_reply *config,
                       GString *out);

/* An object for each but group 0, in the array that is open. */
void status_groups_json(const struct status_groups *g, struct json *j);
/* Size and load, in the object that is open; v NULL: nothing. */
void status_load_json(const struct group_view *v, struct json *j);
/* The shards that are being taken over, as `moves`. */
void status_moves_json(const struct status_groups *g, struct json *j);
