/* SPDX-License-Identifier: Apache-2.0 */
/*
 * membership.h - which nodes belong to the cluster: how each node follows that, and how the leader
 * of group 0 changes it.
 *
 * Two things change together. The configuration of group 0 says which nodes count (raft.h); it is
 * decided by CONF entries. The record of a node (kv/meta/nodes.h) says under which address it is found
 * and, once it was removed, that its id is never used again; it is decided by NODE commands. A node
 * is added by its record first, so that everybody can reach it when the configuration names it. It
 * is removed from the configuration first, so that nobody waits for a node that may no longer
 * speak. Members that the cluster was made with have no record until their removal begins: each
 * node knows them from its file. But the file of a node that joined later names only the members of
 * that day.
 *
 * Group 0 has every node; what follows is about it. Other groups have the members that group 0
 * names (replicas.h, replica_move.h). A node with a replica of such a group cannot be removed,
 * unless that group is dead and owns nothing (replicas_of_node).
 *
 * Each node follows by what it applies (membership_applied): its peers come and go, and it ends if
 * it is removed itself. A node that missed its own removal is told by the first member that it
 * meets: the hello of a removed node is answered ERR_REMOVED.
 *
 * The leader takes one change at a time (serve_member_change) and answers it when it is committed
 * and applied, or says why not. A change is a sequence of entries, and each leaves a legal state.
 * An operator whose change was interrupted asks again, and it goes on where it stopped (an addition
 * only as long as no other change came between):
 *
 *   add       NODE member; CONF with it as a learner
 *   promote   CONF with it as a voter; only a learner that has caught up
 *   remove    NODE member, if there is no record; CONF without it; NODE removed
 *   drain, resume (drain.h), address   MEMBER
 *
 * A leader that shall be removed hands over first; it does not remove itself.
 */
#pragma once

#include "cluster/node/replica/group.h"

extern const struct replica_part member_change_part;

/* At the start, when state and core are open: adds the peers that have records, for the
 * configuration file may not name them. -ERR_REMOVED, with text: this node is not a member any
 * more; -ERR_WRONG_CLUSTER, with text: the cluster knows it with another data directory;
 * -ERR_CONFIG: more than NODES_MAX. */
NODISCARD int membership_load(struct group *g, struct errmsg *msg);
/* These entries are in the log now, committed or not: nodes that they add can be reached from here
 * on. Else nodes that need each other to commit the entries could not find each other after a
 * restart. */
void membership_appended(struct group *g, const struct raft_entry *entries, size_t n);
/* Something was applied, or another state was installed. Cheap if nothing changed. */
void membership_applied(struct group *g);
/* The configuration of the applied state: 1 and *ret; 0: none was logged yet. -ERR_CORRUPT. */
int membership_conf(const struct group *g, struct raft_conf *ret);

bool conf_has(const struct raft_conf *conf, raft_id id); /* as voter of either half or learner */
/* The one voter is this node. */
bool group_is_alone(const struct group *g);

/* Was the node removed for ever? */
bool membership_was_removed(const struct node *n, uint32_t id);
/* One line for the operator of a removed node. */
const char *membership_removed_text(struct arena *a, uint32_t id);
/* This node was removed, as a member says or its own state does: it ends (env.on_removed). */
void membership_end(struct node *n);
/* Ends this node for another reason, which the text tells. */
void membership_end_as(struct node *n, const char *text);

/* --- requests, for the table of serve.c --- */
int serve_members(struct conn *c, uint64_t id, struct bytes body);
int serve_member_change(struct conn *c, uint64_t id, struct bytes body);
void read_member_change(struct group *g, struct request *r, const struct raft_read *read);

/* member_change.c, for membership.c */
void member_change_poll(struct group *g);
void member_change_fail(struct group *g, int err);
