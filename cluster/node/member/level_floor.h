/* SPDX-License-Identifier: Apache-2.0 */
/*
 * level_floor.h - how a new cluster, or the stores of any earlier release, reach LEVEL_OLDEST.
 *
 * There is no converter. Levels have only added formats, so the migration is one entry of group 0. A node is
 * *below the floor* until it has applied that entry, and has made sure that older programs refuse its files.
 *
 * This program writes the formats of LEVEL_OLDEST whatever the cluster's level is, and an older one would skip such
 * entries as invalid. So below the floor a node proposes nothing else, and its replicas of other groups neither
 * campaign nor take messages. Until the entry is in its log, it can go back to its old program.
 *
 * Group 0's leader proposes the entry. A majority is enough and a hold does not count, because a store with a dead
 * node must open. But machines that reboot into the new program one by one must not upgrade a running cluster for
 * good. So the leader first listens for older programs, and waits while one keeps calling any member: a node, or a
 * client that may write. Guests do not count, because they are not trusted.
 */
#pragma once

#include "cluster/node/link/conn.h"
#include "cluster/node/replica/group.h"

/* An older program that has not called for so long is taken to be gone. */
#define FLOOR_LISTEN_MS 10000

bool level_floor_is_passed(const struct node *n);
/* Something was applied or flushed in group 0, or its state was opened. True: the floor was passed just now. */
bool level_floor_follow(struct group *g0);
/* A member has sent a Raft message of a group other than 0. False: it is to be dropped. */
bool level_floor_admits_other_groups(struct node *n);

/* A program that cannot speak LEVEL_OLDEST has said hello. */
void level_floor_heard_older(const struct conn *c);
/* Has such a program, of a kind that is waited for, called this node lately? False above the floor. */
bool level_floor_is_opposed(const struct node *n);
/* While group 0 has not applied the entry: proposes it, if this replica leads and has nothing to wait for. */
void level_floor_tick(struct group *g0);
/* For the table of serve.c: an administrator ends the wait. */
int serve_level_floor(struct conn *c, uint64_t id, struct bytes body);

/* What this node waits for and what to do, in n->scratch; NULL: it is above the floor, or has nothing to say. */
const char *level_floor_note(struct node *n);
