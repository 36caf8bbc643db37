/* SPDX-License-Identifier: Apache-2.0 */
/*
 * redundancy.h - which replicas count for a majority now, and which nodes a group can do without.
 *
 * A group's leader knows how far each member is; only the member knows its disk and what it has
 * applied (cluster/node/replica/readiness.h). A voter counts if both call it ready. Pure.
 */
#pragma once

#include "cluster/survey/status_groups.h"

struct replica_view {
    struct member_readiness is; /* both views combined */
    bool answers;               /* its node answered the survey */
};

/* For programs: "snapshot". Takes any value. */
const char *replica_state_name(unsigned state);
static inline bool replica_votes(const struct member_readiness *m)
{
    return m->roles & (MEMBER_VOTER | MEMBER_LEAVING);
}
static inline bool replica_counts(const struct member_readiness *m)
{
    return replica_votes(m) && m->state == REPLICA_READY;
}
/* Why it does not count: the name of its state, or "learner". */
static inline const char *replica_reason(const struct member_readiness *m)
{
    return m->state == REPLICA_READY ? "learner" : replica_state_name(m->state);
}
/* Until it has caught up, at its present rate; 0: unknown, or it does not gain. */
uint64_t replica_seconds_left(const struct member_readiness *m);

/* The members of a group; returns their number. Without a leader: the replicas that answer, all
 * taken for voters and none ready. */
unsigned redundancy_members(const struct status_groups *g, const struct group_view *v,
                            struct replica_view ret[NODES_MAX]);

/* It has a leader, and a majority acknowledges entries. */
bool redundancy_serves(const struct status_groups *g, const struct group_view *v);
/* It serves again within the time of an election, whichever one node fails. */
bool redundancy_has_spare(const struct status_groups *g, const struct group_view *v);

enum outlook {
    OUTLOOK_SAFE,    /* the others are a majority now */
    OUTLOOK_LATER,   /* they will be, once those that catch up are done */
    OUTLOOK_BLOCKED, /* not before somebody starts a node, or frees space */
};
/* Would the group serve without these nodes? */
enum outlook redundancy_without(const struct status_groups *g, const struct group_view *v,
                                const uint32_t *nodes, unsigned n);

/* Both nodes answer, and one says that it has no direct connection to the other. */
bool redundancy_unlinked(const struct status_groups *g, uint32_t a, uint32_t b);

/* What a node that answers says of its own replica: an enum replica_state. */
uint8_t replica_own_state(const struct status_node *n, uint32_t gid);
/* It neither votes nor acknowledges until it has another state store. */
bool replica_is_halted(unsigned state);
bool replica_lacks_room(unsigned state); /* for a snapshot */
