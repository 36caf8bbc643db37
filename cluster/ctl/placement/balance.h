/* SPDX-License-Identifier: Apache-2.0 */
/*
 * balance.h - the cluster as a struct capacity without shards, for the moves that `raftfsctl` plans
 * itself (base/placement/planner.h); and what to tell the administrator about it. Pure.
 */
#pragma once

#include "cluster/base/member.h"
#include "cluster/base/placement/planner.h"

#define AWAY_MS 5000 /* a node that was not heard for so long is left alone */

struct balance_move {
    uint32_t gid, from, to; /* from 0: the group gets one more */
};

/* As the leader of group 0 tells it. A learner of group 0 that has caught up is as good a place as
 * a voter: of these there cannot be more than nine. Drained nodes are listed but not usable, and
 * nodes that are away are not listed. The model is BY_COUNT, without zones or limits of room. */
void balance_begin(struct capacity *b, const struct msg_members_reply *members,
                   const struct msg_groups_reply *groups);
/* Lets no other node receive replicas. */
void balance_fill_only(struct capacity *b, uint32_t node);
/* "n4 lacks the space for a replica of group 2: ..."; g_free it. */
char *balance_space_text(const struct capacity *b, uint32_t gid, uint32_t node);
/* "group 2 gets 2 of its 3 copies in zone a ..."; g_free it. NULL unless a node that is new in the home
 * may fail together with other members, and these are half of it or more. */
char *balance_crowding_text(const struct zones *z, const struct node_set *before,
                            const struct capacity_group *after);

/* If fewer groups have joined than there are nodes, some node leads none: appends a line that says
 * what to run. Before any group has joined it appends nothing, for all data in group 0 may be what
 * is wanted. */
void balance_hint(const struct capacity *b, const struct msg_config_reply *config, GString *out);
