/* SPDX-License-Identifier: Apache-2.0 */
/*
 * level_raise.h - when the feature level rises (base/level.h): the leader of group 0 logs the next
 * one when all speak it, unless an administrator holds the upgrade. Below LEVEL_OLDEST other rules
 * apply (member/level_floor.h).
 *
 * "All" means
 *   - every member, learners too: each must be linked, and heard just now. But a first member that
 *     has never been met is awaited for 10 s only, or a new cluster would lack the newest features;
 *   - a node that has a record but is not in the configuration, because it is half added or half
 *     removed: only while it is linked;
 *   - every client that is connected to any member: they tell each other, for any of them may lead
 *     next;
 *   - every live session: it must have been heard since this node leads, over a connection that
 *     speaks the level.
 */
#pragma once

#include "cluster/node/link/conn.h"
#include "cluster/node/replica/group.h"

extern const struct replica_part level_part;

/* For the table of serve.c: a member tells what its clients speak. */
int serve_level(struct conn *c, uint64_t id, struct bytes body);
int serve_older_mounts(struct conn *c, uint64_t id, struct bytes body);
/* Connections of clients that do not speak this node's newest level. */
unsigned level_older_clients(const struct node *n);
/* LEVEL_HOLD_RECORD is applied, or this leader has proposed it. */
bool level_is_held(const struct group *g0);
