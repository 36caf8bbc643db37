/* SPDX-License-Identifier: Apache-2.0 */
/*
 * balance_status.h - how full the disks are, and what the planner does about it. Group 0's leader tells the
 * present state; the remaining steps are computed here, with the same code (base/placement/planner.h).
 */
#pragma once

#include "cluster/base/placement/planner.h"
#include "cluster/client/client.h"
#include "cluster/survey/status_groups.h"

/* Free with g_free. */
struct balance_status {
    bool automatic, owns_config; /* these six as in CAPACITY_REPLY */
    unsigned phase;
    uint32_t subject;
    uint64_t moving_bytes, rate;
    struct capacity now;
    bool complete;           /* the sizes of all shards are known, and group 0 owns none */
    struct capacity planned; /* after all steps, also in manual mode; `now` unless complete */
    struct planner_totals left;
};

/* Pure. NULL: the reply contradicts itself. */
struct balance_status *balance_status_create(const struct msg_capacity_reply *m);
/* Asks this leader. NULL: no answer. */
struct balance_status *balance_status_of_node(struct client *c, uint32_t node, unsigned timeout_ms);
/* Finds the leader, and replaces *s. hurry: starts the planner, which takes an administrator.
 * Errors of members_get. */
NODISCARD int balance_status_ask(struct client *c, bool hurry, uint64_t deadline_ns,
                                 struct balance_status **s, struct errmsg *msg);

static inline unsigned balance_steps_left(const struct balance_status *s)
{
    return s->left.replicas + s->left.shards + s->left.groups;
}

/* "moving data; 2.1 GB to copy, about 2 min left", or what it waits for. */
void balance_status_activity(const struct balance_status *s, const struct status_groups *g,
                             GString *out);
/* A line on the mode and that activity, and a table of the disks. Both take NULL. */
void balance_status_text(const struct balance_status *s, const struct status_groups *g,
                         GString *out);
void balance_status_json(const struct balance_status *s, const struct status_groups *g,
                         struct json *j); /* `balance` */
