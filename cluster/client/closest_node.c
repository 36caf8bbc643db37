/* SPDX-License-Identifier: Apache-2.0 */
/*
 * closest_node.c - chooses the node for a read that any node may answer.
 *
 * Reads of much data go to the node on this machine, if the client was told of one
 * (client_options.near). With read-from any, all others go to the node that has answered small
 * reads fastest of late: the closest, or the least busy. A node that was not measured yet is asked
 * by one call, so in the beginning each gets one; later one read in SAMPLE goes to the next node in
 * turn, so that one that became faster is noticed. A node that did not answer is left alone for a
 * while and then measured anew; one that has no replica of a group, for reads of that group only.
 * Each client begins with another node. A call asks the closest node once, and after that the
 * leader.
 */
#include "cluster/client/impl.h"

#define SAMPLE   64
#define AVOID_NS UINT64_C(3000000000)
#define TRYING   UINT32_MAX /* some call measures it */

static bool avoided(struct client *c, const struct client_group *g, unsigned node, uint64_t now)
{
    if (now < __atomic_load_n(&c->nodes[node].avoid_ns, __ATOMIC_RELAXED))
        return true;
    return __atomic_load_n(&g->without, __ATOMIC_RELAXED) >> node & 1 &&
           now < __atomic_load_n(&g->without_ns, __ATOMIC_RELAXED);
}

static bool claim(struct client_node *n)
{
    uint32_t unknown = 0;

    return __atomic_compare_exchange_n(&n->read_us, &unknown, TRYING, false, __ATOMIC_RELAXED,
                                       __ATOMIC_RELAXED);
}

static int fastest(struct client *c, const struct client_group *g, uint64_t now)
{
    uint64_t turn = __atomic_fetch_add(&c->reads_any, 1, __ATOMIC_RELAXED);
    unsigned n = client_known(c), first = (unsigned)(c->first_node + turn / SAMPLE);
    uint32_t best_us = TRYING;
    int best = -1;

    for (unsigned i = 0; i < n; i++) {
        unsigned at = (first + i) % n;
        struct client_node *node = &c->nodes[at];
        uint32_t us = __atomic_load_n(&node->read_us, __ATOMIC_RELAXED);
        if (avoided(c, g, at, now))
            continue;
        if ((i == 0 && turn % SAMPLE == SAMPLE - 1) || (us == 0 && claim(node)))
            return (int)at;
        if (us > 0 && us < best_us) {
            best = (int)at;
            best_us = us;
        }
    }
    return best;
}

int closest_node(struct client *c, const struct client_group *g)
{
    uint64_t now = clock_mono_ns();
    int near = c->options.near ? pool_find(c, c->options.near) : -1;

    if (near >= 0 && !avoided(c, g, (unsigned)near, now))
        return near;
    return c->read_any ? fastest(c, g, now) : -1;
}

bool closest_asks(const struct client *c, const struct client_call *call)
{
    if (call->of_leader)
        return false;
    if (call->local)
        return true;
    return c->read_any || (call->kind == CALL_LARGE && c->options.near &&
                           c->nodes[call->node].id == c->options.near);
}

void closest_answered(struct client *c, unsigned node, uint64_t took_ns)
{
    uint32_t *to = &c->nodes[node].read_us, was = __atomic_load_n(to, __ATOMIC_RELAXED);
    uint32_t us = (uint32_t)MIN(MAX(took_ns / 1000, 1u), 60000000u);

    /* Two at a time: one of them is lost. */
    if (was != 0 && was != TRYING)
        us = was - was / 8 + us / 8;
    __atomic_store_n(to, MAX(us, 1u), __ATOMIC_RELAXED);
}

void closest_failed(struct client *c, unsigned node)
{
    __atomic_store_n(&c->nodes[node].avoid_ns, clock_mono_ns() + AVOID_NS, __ATOMIC_RELAXED);
    __atomic_store_n(&c->nodes[node].read_us, 0, __ATOMIC_RELAXED);
}

/* Replicas move and shards, too: the bits are forgotten together. */
void closest_lacks(struct client *c, struct client_group *g, unsigned node)
{
    uint64_t now = clock_mono_ns();
    uint32_t trying = TRYING;

    if (now >= __atomic_load_n(&g->without_ns, __ATOMIC_RELAXED)) {
        __atomic_store_n(&g->without, 0, __ATOMIC_RELAXED);
        __atomic_store_n(&g->without_ns, now + AVOID_NS, __ATOMIC_RELAXED);
    }
    __atomic_fetch_or(&g->without, UINT64_C(1) << node, __ATOMIC_RELAXED);
    /* Not measured after all. */
    __atomic_compare_exchange_n(&c->nodes[node].read_us, &trying, 0, false, __ATOMIC_RELAXED,
                                __ATOMIC_RELAXED);
}
