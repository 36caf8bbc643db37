/* SPDX-License-Identifier: Apache-2.0 */
/*
 * admission.h - whether the other members accept this node's data directory, and it theirs.
 *
 * A node with an empty log cannot tell a new cluster from one in which it has lost its disk. Two such
 * nodes would elect a leader and serve an empty filesystem. So it first listens for a member that
 * knows it with another incarnation (met.h), and stops for good if there is one (quarantine.h).
 *
 * A node that has data goes on when it is refused, because the other side may be the one that is
 * wrong. Both sides report the refusal, and health shows it to the administrator.
 *
 * All functions run on the node's thread.
 */
#pragma once

#include "cluster/node/link/peer.h"

/* True while the node must neither vote nor stand for election: its log is empty, it has just
 * started, and some member has not accepted it yet. */
bool admission_is_pending(struct node *n);
/* The peer has sent a status that answers no request. If that refuses this node's directory, it may
 * end the node. */
void admission_told(struct node *n, struct peer *p, const struct msg_status *m);
/* Adds the flags PEER_REFUSES and PEER_REFUSED_BY to a status. */
void admission_counters(struct node *n, struct counter_list *list);
