/* SPDX-License-Identifier: Apache-2.0 */
/* net_impl.h - one end of a simulated connection; for net.c and net_*.c. */
#pragma once

#include "tests/sim/bandwidth.h"

struct sim_conn {
    struct net_conn conn;
    struct sim *sim;
    struct sim_conn *other; /* NULL: nobody answered */
    unsigned at, far;       /* places: node id, 0 is a client */
    struct sim_node *node;  /* whose end this is */
    struct net_user *user;  /* or: who it belongs to */
    uint64_t life;
    struct net_peer peer;
    bool dialed, opened, closed; /* closed: on_close was called, or its owner has ended */
    bool broken;                 /* what is on its way here is lost */
    bool closing;                /* closed by its owner, on_close is to come */
    bool watched;                /* see PROBE in net.c */
    uint64_t last_arrival, resumed_at;
    size_t queued; /* bytes on their way from here */
    GQueue held;   /* struct arrival: behind a blocked link */

    struct flow flow; /* struct arrival: what has not left yet */
    uint64_t sent;    /* bytes that were ever put into it */
    uint64_t cut_at;  /* net_cut_conn; 0: it is whole */

    uint64_t round_trip, round_trip_at; /* the least of late, and when it was last seen */

    uint64_t stalls_at;       /* since something was sent into a blocked link; 0: nothing was */
    unsigned end;             /* the place at the other end; differs from `far` on a detour */
    struct buf *request;      /* for the third node, until it is sent */
    struct sim_conn *partner; /* at the third node */
};

uint64_t net_delay(struct sim *s); /* draws that of one frame */
/* Sends a copy from the other end. A loose frame keeps no order once it has left. */
void net_post_frame(struct sim_conn *to, struct bytes frame, bool loose, uint64_t delay);
void net_send_raft(struct sim *s, struct sim_conn *to, struct bytes frame); /* a RAFT_BATCH */
void net_send_hello(struct sim_conn *c, struct bytes frame); /* from c, with sim.software */

uint64_t net_distance(const struct sim_conn *c); /* the further delay between its two ends */
void net_measure_path(struct sim_conn *c);       /* before it sends */
struct net_backlog net_backlog_of(const struct net_conn *nc);
struct net_traffic net_traffic(struct net_conn *nc);
