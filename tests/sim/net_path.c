/* SPDX-License-Identifier: Apache-2.0 */
/* What a socket knows of its path. */
#include "tests/sim/net_impl.h"

#define MIN_RTT_AGE SEC(300) /* for so long Linux remembers the least round trip */

uint64_t net_distance(const struct sim_conn *c)
{
    return (c->at ? sim_node(c->sim, c->at)->distance : 0) +
           (c->far && c->far <= c->sim->n ? sim_node(c->sim, c->far)->distance : 0);
}

void net_measure_path(struct sim_conn *c)
{
    const struct sim *s = c->sim;
    c->flow.delay = s->profile.net_delay + net_distance(c);
    if (c->sent > 0 && 2 * c->flow.delay > c->round_trip && s->now - c->round_trip_at < MIN_RTT_AGE)
        return;
    c->round_trip = 2 * c->flow.delay;
    c->round_trip_at = s->now;
}

struct net_backlog net_backlog_of(const struct net_conn *nc)
{
    const struct sim_conn *c = container_of(nc, struct sim_conn, conn);
    if (!c->opened || c->closed || !c->other)
        return (struct net_backlog){0};
    struct net_backlog b = flow_backlog(c->sim, &c->flow, &c->other->flow);
    b.round_trip_us = (uint32_t)(c->round_trip / US(1));
    if (!flow_is_limited(c->sim, &c->flow)) { /* each frame is acknowledged as it arrives */
        b.unacked = c->queued;
        b.acked = c->sent - c->queued;
        b.received = c->other->sent - c->other->queued;
    }
    return b;
}

struct net_traffic net_traffic(struct net_conn *nc)
{
    const struct sim_conn *c = (const struct sim_conn *)nc;
    return bandwidth_traffic(c->sim, c->flow.from);
}
