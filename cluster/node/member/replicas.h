/* SPDX-License-Identifier: Apache-2.0 */
/*
 * replicas.h - which groups have a replica here: group 0, and those whose row in group 0's state
 * (kv/meta/groups.h) names this node.
 *
 * A group is made by a GROUP command in group 0's log. Each node that has applied it and is named
 * makes its replica, in this order:
 *   1. the row becomes durable: group 0's state store is flushed. So whatever the log may ever hold
 *      of the group, the next start finds its row, and with it the first members;
 *   2. an empty state store in groups/<gid>, and a core with these members;
 *   3. its first log record. Until that is durable the replica neither hears nor says anything.
 * A crash in between leaves a row without a replica, or an empty one: the next start goes on from
 * there. A message for a group that is not here (yet) is dropped, the sender's core repeats it.
 *
 * While the node serves, a job creates each state store (new_store.h). Should group 0's state
 * be behind its own log at the start, what the log holds of groups without a row is kept until
 * their rows are back; those replicas are silent meanwhile.
 *
 * A replica that the row does not name any more goes when that is certain (replica_drop.h). Until
 * then each start opens it.
 */
#pragma once

#include "cluster/base/placement/placement.h"
#include "cluster/node/link/conn.h"
#include "cluster/node/replica/group.h"

/* At the start, when group 0 is open: opens the other replicas. May take entries out of `rec`. */
NODISCARD int replicas_open(struct node *n, struct wal_recovery *rec, struct errmsg *msg);
void replicas_finish(struct node *n);
/* Makes what is missing. Not between collect and apply. */
void replicas_tick(struct node *n);
bool replicas_is_done(const struct node *n); /* nothing is missing, as far as is applied */

/* Keeps what the log holds of a group that has no replica here, until one is made. Takes the
 * entries over. */
void replicas_remember(struct node *n, const struct wal_group *w);
/* Does the log hold a sound replica of this group that is still to be opened? */
bool replicas_has_log(const struct node *n, uint32_t gid);
/* The log was lost, and with it what it held of groups that lived here once. So each group without
 * a replica here is marked as suspect in the log. False: all were marked already. */
bool replicas_doubt_others(struct node *n);

/* The configuration of index 0: from the file for group 0, where the first VOTERS_MAX peers
 * vote; else from the group's row. */
struct raft_conf replicas_first_conf(const struct group *g);
/* How many members of group 0 come before the node, counted by id, round and round, from the gid-th:
 * the first of them leads the group at its start, if it is a member. */
unsigned replicas_turn(const struct node *n, uint32_t gid, uint32_t id);

/* The leader of group 0 proposes the group. 1: it is there already. -ERR_UNREACHABLE: not even a
 * majority of its members is there; -ERR_BUSY, and the errors of kv_group_check; with text. */
NODISCARD int replicas_make_group(struct group *g0, uint32_t gid, const struct node_set *nodes,
                                  struct errmsg *msg);

/* --- requests, for the table of serve.c --- */
int serve_group_create(struct conn *c, uint64_t id, struct bytes body);
void read_group_create(struct group *g0, struct request *r, const struct raft_read *read);
int serve_groups(struct conn *c, uint64_t id, struct bytes body);
/* GROUPS that waited for a read point, of this node itself: answered by a status. */
void read_groups(struct group *g0, struct request *r, const struct raft_read *read);
/* A group was asked for and its entry is not applied yet. */
bool replicas_is_busy(const struct group *g);
/* "1, 4, 5": the groups that live at the node, or shall; NULL: none. It leaves out groups that have
 * no shard and cannot move, because they are gone, or because this node and most of their nodes
 * have been silent for long: nothing is lost with them. */
const char *replicas_of_node(const struct node *n, uint32_t id);
/* The group has no shard, and so many of its nodes were removed that it never has a leader
 * again. */
bool replicas_is_gone(struct node *n, const struct kv_group *g);
