/* SPDX-License-Identifier: Apache-2.0 */
/*
 * level.h - the cluster's feature level (base/level.h): which programs this node refuses, and when
 * it goes by a new level. level_floor.h and level_raise.h tell when the level rises.
 *
 * The entry that raises it (KV_CMD_LEVEL) is the one entry that is new at the level before, and
 * every node that gets it can read it. A node refuses older programs from the moment in which this
 * entry stands in its log, committed or not.
 *
 * A node goes by the new level (node_level) when the entry is applied and flushed. An older program
 * that is started on its files from then on refuses them, instead of passing over entries that it
 * does not know. The node also sends its clients a LEVEL unasked, before any answer that uses the
 * new level.
 *
 * Group 0 has the level; node_level is declared in node.h.
 */
#pragma once

#include "cluster/node/link/conn.h"
#include "cluster/node/replica/group.h"

/* A hello arrived: sets c->level. -ERR_FORMAT: the two programs have no level in common that the
 * cluster allows; msg tells the operator of the other program what to do, or the operator of this
 * one if the other side is ahead. -ERR_UNREACHABLE: the other is too old, but this node is below the floor, so it
 * should try again. -ERR_INVALID. */
NODISCARD int level_greet(struct conn *c, const struct msg_hello *hello, struct errmsg *msg);
/* A member has refused this node for its version. */
void level_was_refused(struct node *n);
/* Has that happened lately, and is it this program that must be upgraded? */
bool level_is_too_old(struct node *n);
/* The level for hellos and the status. Below the floor it is the stored one, unlike node_level: a client of the last
 * release would use a higher one with the older nodes, too. */
unsigned level_reported(const struct node *n);
/* Is this a client that follows the cluster's level, and holds it back? Guests do neither. */
bool level_counts_client(const struct conn *c);

/* A LEVEL stands in group 0's log now, at this entry, committed or not. */
void level_appended(struct group *g, struct bytes body, raft_index index);
/* Something was applied or flushed in group 0, or its state was opened. */
void level_follow(struct group *g);
