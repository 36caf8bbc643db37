/* SPDX-License-Identifier: Apache-2.0 */
/*
 * homes.h - at which nodes the groups besides group 0 live: as the leader of group 0 tells it, and
 * what is asked of it. The groups move by themselves (cluster/node/member/replica_move.h), so a
 * caller looks again and again, and may be interrupted.
 */
#pragma once

#include "cluster/ctl/placement/balance.h"
#include "cluster/survey/answers.h"
#include "cluster/survey/members.h"

struct homes {
    struct members members;
    struct msg_groups_reply groups;
    struct msg_record_list_reply records;
    struct arena arena; /* of groups and records */
};

/* Asks the leader of group 0, and replaces what *h holds. Errors with text. */
NODISCARD int homes_look(struct client *c, struct homes *h, struct errmsg *msg);
void homes_finish(struct homes *h);
static inline UNUSED void homes_finish_p(struct homes *h)
{
    homes_finish(h);
}
bool homes_are_automatic(const struct homes *h); /* the planner places the data */
void homes_zones(const struct homes *h, struct zones *ret);
/* Warns on standard error if a group's new home has a balance_crowding_text. */
void homes_warn_of_crowding(const struct zones *z, const struct node_set *before,
                            const struct capacity_group *after);
/* The nodes, their zones and the groups, to plan with. */
void homes_balance(const struct homes *h, struct capacity *ret);
/* Adds the sizes of the replicas and the nodes' free space to a plan. */
void homes_weigh(const struct answers *a, struct capacity *b);
/* After that, with automatic placement: has the plan choose nodes as healing does. */
void homes_weigh_by_fill(struct client *c, const struct homes *h, struct capacity *b);
/* The bytes of snapshots that these nodes have received since they were started. */
uint64_t homes_bytes_received(const struct answers *a);

/* Asks that the group moves to the nodes of `to`. -ERR_BUSY: ask again in a moment; the errors of
 * members_tell. */
NODISCARD int homes_ask(struct client *c, const struct capacity_group *to, struct errmsg *msg);

/* Prints what to run if there are fewer groups than nodes, so that some lead none. Prints nothing
 * if that cannot be found out now. */
void homes_hint(struct client *c, uint64_t deadline_ns);
