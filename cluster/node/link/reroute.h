/* SPDX-License-Identifier: Apache-2.0 */
/*
 * reroute.h - moves the link to a member onto a detour when the network between the two breaks, and back.
 *
 * It carries out the steps of base/net/detour.h. The old link stays until a new one is greeted. Either side
 * may dial a detour, since perhaps only one has something to send; that side then pings the other, and
 * probes the direct path. A sound link costs no message. An idle one that breaks is noticed when the
 * clocks are next compared (member/clocks.h).
 */
#pragma once

#include "cluster/base/net/detour.h"
#include "cluster/node/impl.h"

struct peer_reroute {
    struct detour choice;       /* its `via` is set only at the side that has dialed */
    struct conn *attempt;       /* of the PROBE or CONNECT under way */
    bool by_file, last_address; /* of that probe (peer_address) */
    uint64_t asked_at;          /* tick */
    uint64_t started;           /* from the offer */
    unsigned stalls;            /* checks in a row that found the link stalled */
};

void reroute_tick(struct node *n, struct peer *p);
/* A new link is being dialed. A second one would replace it. */
bool reroute_is_connecting(const struct peer *p);
/* The peer has a direct link that does not stall, and knows about detours. */
bool reroute_is_direct(const struct peer *p);

void reroute_link_up(struct conn *c);         /* c has become its peer's link */
void reroute_closed(struct conn *c, int err); /* any connection with a peer; before peer_closed */
void reroute_send_probe(struct conn *c);
void reroute_probe_answered(struct conn *c, unsigned type);

int serve_detour_offer(struct conn *c, uint64_t id, struct bytes body);
/* From members and clients: this node is the target. */
int serve_detour_ping(struct conn *c, uint64_t id, struct bytes body);
