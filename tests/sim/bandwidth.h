/* SPDX-License-Identifier: Apache-2.0 */
/*
 * bandwidth.h - the time that bytes need to cross the machines' links.
 *
 * Each machine has one link to an ideal switch, with a rate and a packet loss in each direction. A
 * flow is one direction of a connection, and sends its items in order. The flows share the links as
 * TCP ideally does, with max-min fairness. A flow within one machine has no limit.
 *
 * A lost segment stops its flow until it is retransmitted. That takes a round trip if later segments
 * reveal the loss. It takes a timeout if none follows, or if the segment is lost again and again.
 *
 * A machine's number is its node's id. Machine 0 has no node.
 */
#pragma once

#include "tests/sim/sim.h"

/* One direction of a link. */
struct lane {
    uint64_t rate; /* bytes a second, and not 0 */
    unsigned loss; /* per million segments */
};

/* Zero it, and set the first three members. It must live as long as events run. */
struct flow {
    unsigned from, to;
    void (*on_sent)(struct event *item); /* takes the item back, after its last byte */
    uint64_t delay;                      /* one way; the owner may change it */

    GQueue items;
    uint64_t bytes;    /* of all items */
    uint64_t progress; /* of the first, in billionths of a byte */
    uint64_t rate;     /* its present share */
    bool is_halted;

    uint64_t stops_at;         /* in the first item: its end, or the next lost segment */
    const struct event *retry; /* the retransmission that it waits for, or NULL */
    unsigned losses;           /* of that segment */

    uint64_t done_bytes; /* of the items that have left */
    uint32_t done_segments, retransmitted;
    GQueue bursts; /* what has left, and may not be acknowledged yet */
};

void bandwidth_init(struct sim *s); /* all links get profile.link_rate */
void bandwidth_finish(struct sim *s);
/* Only in a run that has a link_rate. */
void bandwidth_set_lanes(struct sim *s, unsigned machine, struct lane out, struct lane in);
void bandwidth_set(struct sim *s, unsigned machine, uint64_t rate);    /* of both, without loss */
struct net_traffic bandwidth_traffic(struct sim *s, unsigned machine); /* 0 without a link_rate */

/* Takes the item. Without a limit, on_sent is called at once. */
void flow_send(struct sim *s, struct flow *f, struct event *item, size_t bytes);
void flow_halt(struct sim *s, struct flow *f, bool is_halted); /* no effect without a limit */
void flow_clear(struct sim *s, struct flow *f);                /* frees its items */
bool flow_is_limited(const struct sim *s, const struct flow *f);
/* As its sender's socket tells it, without the round trip. back: the other direction. */
struct net_backlog flow_backlog(struct sim *s, const struct flow *f, const struct flow *back);
