/* SPDX-License-Identifier: Apache-2.0 */
/*
 * meter.h - what the ordinary traffic shows about the connections to other machines. It sends nothing.
 *
 * A connection that is full or loses packets does not tell which end is at fault, or whether any is. So these
 * figures only say when a comparison is worthwhile (slow/slow_link.h).
 */
#pragma once

#include "cluster/node/link/conn.h"

/* Of one peer's present link, in the direction towards it. */
struct link_meter {
    bool stays_full; /* for most of the last few tenths of a second */
    unsigned loss;   /* in thousandths of its recent segments */

    uint64_t link; /* token */
    unsigned fullness;
    uint64_t rate;              /* bytes a tick, a moving average */
    uint64_t padded_until;      /* tick; slow/sampler.c fills the link, which so says nothing */
    uint64_t sent;              /* conn.sent at the last look for losses */
    struct net_backlog counted; /* the segments before these are in `loss` */
    uint64_t counted_at;        /* tick */
};

void meter_tick(struct node *n, struct peer *p); /* after congestion_tick */
/* The link goes directly to another machine, whose node can take part in a comparison. */
bool meter_covers(const struct peer *p);
/* It stays full, and the node's other links do not show that this end is the reason. */
bool meter_blames_peer(const struct node *n, const struct peer *p);
/* Replies to a client on another machine wait to be sent, as they did at the last call. */
bool meter_client_stays_full(struct node *n);
/* The segments that were lost between two looks at a connection. */
uint32_t meter_lost(const struct net_backlog *before, const struct net_backlog *after);

/* The bytes that have crossed this machine's network link. */
struct machine_traffic {
    uint64_t at_ns;
    struct net_traffic interface; /* with clients, other nodes and other programs */
    struct net_traffic links; /* this node's alone, in case those counters are missing or late */
};

struct machine_traffic meter_machine(const struct node *n); /* costs system calls */
/* In bytes a second. */
struct net_traffic meter_rates(const struct machine_traffic *before,
                               const struct machine_traffic *after);
