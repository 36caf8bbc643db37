/* SPDX-License-Identifier: Apache-2.0 */
/*
 * met.h - the data directory under which each member was first met, known to all members.
 *
 * A member whose data directory was made anew under its old id has forgotten its votes and must not
 * be heard. Each node writes down the members that it has met (incarnations.h), but a node that
 * joins later has met none. So the leader of group 0 logs the incarnation of each member that it
 * knows, its own too (MET, kv/meta/met.h), each second and before a node is added. They stand in the log
 * before the new node's configuration, so every node that counts as a voter has them.
 *
 * The first one that is logged wins for ever. What a node has written down itself counts only as
 * long as there is none; an entry that is not committed yet counts as if it were written down. A
 * node that finds another incarnation than its own there ends.
 *
 * Group 0; other replicas have nothing to do with it.
 */
#pragma once

#include "cluster/node/replica/group.h"

/* The member's incarnation as the applied state has it; 0: none. */
uint64_t met_logged(const struct node *n, uint32_t id);
/* A MET stands in the log now, committed or not. */
void met_appended(struct group *g, struct bytes body);
/* Something was applied: ends links to nodes that have another incarnation than the logged one.
 * -ERR_WRONG_CLUSTER: this node has another one itself. */
NODISCARD int met_follow(struct group *g);
/* One line for the operator of such a node. */
const char *met_anew_text(struct arena *a, uint32_t id);

/* The leader proposes each incarnation that it knows and the state lacks, unless it just did. */
void met_propose(struct group *g);
