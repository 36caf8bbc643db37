/* SPDX-License-Identifier: Apache-2.0 */
/*
 * reroute.h - reaches a node through a third one while the network to it is broken.
 *
 * Calls only report their suspicion, and go on as they would if the node were dead. A thread for that
 * node carries out the steps of base/net/detour.h, and reroutes the pool. It runs during a search and while
 * a detour is in use. It keeps a connection of its own on the detour, whose pings also tell the target
 * of it. Any thread, without the client's lock.
 */
#pragma once

#include <pthread.h>
#include "cluster/base/net/detour.h"
#include "cluster/client/wire.h"

struct client_node;

struct client_reroute {
    uint32_t via;    /* atomic: for new connections; 0: they are direct */
    uint32_t events; /* to nap on: a step has ended */
    /* Under the client's lock. */
    struct detour choice;
    uint64_t broken_until_ns; /* it is not asked to be a third node itself */
    uint64_t futile_until_ns; /* nobody waits for a search, as the last one found nothing */
    bool running, joinable;
    pthread_t thread;
};

static inline uint32_t reroute_via(const struct client_reroute *p)
{
    return __atomic_load_n(&p->via, __ATOMIC_ACQUIRE);
}

/* Not without TLS, and not for a guest, which changes nodes instead. */
bool reroute_is_allowed(const struct client *c);
/* How to dial n through `via`, a known node; 0: directly. */
struct wire_dial reroute_dial(struct client *c, const struct client_node *n, uint32_t via);
/* Starts a search, unless one runs or a detour is in use. broken: TCP blames the path. */
void reroute_suspect(struct client *c, struct client_node *n, bool broken);
/* Waits for the search, if one runs. True: the path is no longer `via`, and there is time to try it. */
bool reroute_await_other(struct client *c, struct client_node *n, uint32_t via,
                         uint64_t deadline_ns);
void reroute_finish(struct client *c); /* after session_finish, which stops the threads */
