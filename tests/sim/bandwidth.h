/* SPDX-License-Identifier: Apache-2.0 */
/*
 * bandwidth.h - the time that bytes need to cross the machines' links.
 *
 * Each machine has one link to an ideal switch, with the same rate in both directions. A flow is
 * one direction of a connection, and sends its items in order. The flows share the links as TCP
 * ideally does, with max-min fairness. A flow within one machine has no limit.
 *
 * A machine's number is its node's id. Machine 0 has no node.
 */
#pragma once

#include "tests/sim/sim.h"

/* Zero it, and set the first three members. It must live until flow_clear. */
struct flow {
    unsigned from, to;
    void (*on_sent)(struct event *item); /* takes the item back, after its last byte */

    GQueue items;
    uint64_t bytes;    /* of all items */
    uint64_t progress; /* of the first, in billionths of a byte */
    uint64_t rate;     /* its present share */
    bool is_halted;
};

void bandwidth_init(struct sim *s); /* all links get profile.link_rate */
void bandwidth_finish(struct sim *s);
/* In bytes a second, and not 0. Only in a run that has a link_rate. */
void bandwidth_set(struct sim *s, unsigned machine, uint64_t rate);

/* Takes the item. Without a limit, on_sent is called at once. */
void flow_send(struct sim *s, struct flow *f, struct event *item, size_t bytes);
void flow_halt(struct sim *s, struct flow *f, bool is_halted); /* no effect without a limit */
void flow_clear(struct sim *s, struct flow *f);                /* frees its items */
bool flow_is_limited(const struct sim *s, const struct flow *f);
uint64_t flow_unsent(struct sim *s, const struct flow *f); /* in bytes */
