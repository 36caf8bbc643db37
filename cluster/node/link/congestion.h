/* SPDX-License-Identifier: Apache-2.0 */
/*
 * congestion.h - notices that the link to a member is full, and lets small messages pass its queue.
 *
 * Heartbeats that wait behind appends cause elections. So the node dials a *control connection* to a member
 * whose link is congested. Every Raft message that may overtake appends is then sent on both. Raft tolerates
 * the duplicates, and loses nothing if the control connection dies. To the other side it is a HELLO_BULK
 * connection.
 *
 * It is not used while the link delivers nothing, or is a detour. Heartbeats would else protect a leader
 * that cannot replicate. It ends with the link. A link with little traffic costs no system call.
 *
 * A small backlog for a member that is known to lose packets leaves at a limited rate, while no commit needs it.
 */
#pragma once

#include "cluster/node/link/conn.h"

/* Less in a queue delays nobody, and a smaller request may take the control connection. */
#define CONGESTION_BYTES KIB(16)

/* Of one peer's present link. */
struct congestion {
    bool is_full;       /* bytes waited to be sent at both ends of the last tick */
    bool is_busy;       /* that, or they waited in a queue below TCP, which fills sooner */
    uint64_t delivered; /* bytes that were acknowledged in that tick */
    bool was_late;      /* that tick, so it has the bytes of several */

    uint64_t link, control;     /* tokens; 0: none */
    struct net_backlog backlog; /* at the last look */
    uint64_t sent;              /* conn.sent, then */
    uint64_t ticked_ns;
    bool is_paced;
    uint64_t moved_at, congested_until, dial_at; /* ticks */
};

void congestion_tick(struct node *n, struct peer *p);
/* The control connection, if it is to be used now; else NULL. */
struct conn *congestion_bypass(struct node *n, const struct peer *p);
/* Sends a small frame on the link and on that connection. So it may arrive twice, or not at all. */
void congestion_send_urgent(struct node *n, const struct peer *p, struct bytes frame);
