/* SPDX-License-Identifier: Apache-2.0 */
/*
 * outbox.h - collects what the groups of this node send to another node: one frame (RAFT_BATCH) a
 * round, however many groups there are.
 *
 * While a round collects, each message of a core is put into the outbox of the node that it is for.
 * outboxes_send then sends one frame to each node that has messages. Only heartbeats and the
 * answers to them may wait longer than their round. Entries are borrowed from the cores until the
 * frame is sent. A frame with many bytes leaves before the round has collected all.
 *
 * Heartbeats: all groups send theirs at the same tick. An answer waits for the next such tick, or
 * for a frame that leaves anyway, so an idle pair of nodes exchanges two frames an interval. A
 * message that a read waits for is urgent (raft.h): it leaves with the round. Only the newest
 * heartbeat and the newest answer of each group wait, because each says all that the older one
 * said. A waiting message is dropped if its term has ended meanwhile.
 *
 * Messages for a node without a link, or that do not fit its queue, are dropped; the cores repeat
 * them.
 */
#pragma once

#include "cluster/node/link/conn.h"

/* The outbox of one peer. */
struct outbox {
    struct raft_wire *messages; /* RAFT_MESSAGES_MAX places; NULL until the first */
    struct raft_wire *waiting;  /* heartbeats and answers: two places for each replica */
    unsigned n_messages, n_waiting;
    size_t bytes; /* of the messages' entries */
    bool urgent;  /* a waiting message must leave with this round */
};

/* p must have a link. An append that this node relays leaves at once, so it may be put outside a round. */
void outbox_put(struct node *n, struct peer *p, uint32_t gid, const struct raft_msg *m);
void outbox_drop(struct peer *p); /* its link is gone */

/* Do all groups of this node send their heartbeats on this tick? */
bool beat_is_due(const struct node *n);
/* Sends what a round has collected. If n->beat_due is set, all waiting messages leave, too. */
void outboxes_send(struct node *n);
