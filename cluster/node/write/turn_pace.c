/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/node/write/turn_pace.h"

#include "cluster/base/limits.h"

#define REST_FACTOR 3
#define NS_PER_MS   UINT64_C(1000000)
#define TICK_NS     (TICK_MS * NS_PER_MS)
#define RIVAL_NS    (3000 * NS_PER_MS) /* a client whose latest turn is older has left */

/* A client's latest turn. The oldest comes first in turn_paces.clients. */
struct pace {
    uint64_t client;
    uint64_t took_ns, took_before_ns;
    uint64_t ended_ns, rest_ns;
    unsigned failures; /* consecutive turns of TURN_MAX_MS that expired while others waited */
};

static const struct pace *pace_at(const struct turn_paces *all, guint i)
{
    return &g_array_index(all->clients, struct pace, i);
}

/* All zero if the client has none. */
static struct pace pace_of(const struct turn_paces *all, uint64_t client)
{
    for (guint i = 0; i < all->clients->len; i++)
        if (pace_at(all, i)->client == client)
            return *pace_at(all, i);
    return (struct pace){0};
}

void turn_paces_init(struct turn_paces *all)
{
    *all = (struct turn_paces){.clients = g_array_new(FALSE, FALSE, sizeof(struct pace))};
}

void turn_paces_finish(struct turn_paces *all)
{
    g_array_unref(all->clients);
}

bool turn_paces_expire(struct turn_paces *all, uint64_t now_ns)
{
    for (guint i = all->clients->len; i-- > 0;) {
        const struct pace *p = pace_at(all, i);
        if (p->ended_ns + p->rest_ns + TURN_MEMORY_MS * NS_PER_MS <= now_ns)
            g_array_remove_index(all->clients, i);
    }
    return all->clients->len == 0;
}

/* After its rest, it may still have to wait for another client's turn. */
static bool is_slow(const struct pace *p, uint64_t now_ns)
{
    return p->rest_ns >= TICK_NS && now_ns < p->ended_ns + p->rest_ns + TURN_MAX_MS * NS_PER_MS;
}

/* On a busy machine every client is a little late now and then. Only a repeated or a long delay counts. */
static uint64_t charged_ns(const struct pace *p)
{
    const bool in_full = p->took_before_ns == 0 || p->took_ns >= TURN_MIN_MS * NS_PER_MS;
    return in_full ? p->took_ns : MIN(p->took_ns, p->took_before_ns);
}

/* A few very slow clients would fill all the time if their rests had the usual limit. One long turn after a shorter one
 * may be a round trip that varies, or just a lost packet. */
static uint64_t rest_limit_ms(const struct pace *p, uint64_t slow)
{
    const uint64_t long_ns = TURN_MIN_MS * NS_PER_MS;
    if (p->took_ns < long_ns || p->took_before_ns < long_ns / 2)
        return TURN_REST_MAX_MS;
    const uint64_t ms = slow * TURN_REST_MAX_MS;
    return p->took_before_ns < long_ns ? MIN(ms, TURN_STALL_REST_MAX_MS) : ms;
}

/* Only the time beyond that of the fastest counts, or clients that are equally distant would leave the row idle. */
static uint64_t rest_after(const struct pace *own, const struct turn_paces *others)
{
    uint64_t fastest_ns = UINT64_MAX;
    unsigned slow = 1;
    for (guint i = 0; i < others->clients->len; i++) {
        const struct pace *p = pace_at(others, i);
        if (own->ended_ns < p->ended_ns + RIVAL_NS)
            fastest_ns = MIN(fastest_ns, p->took_ns);
        slow += is_slow(p, own->ended_ns);
    }
    const uint64_t free_ns = fastest_ns == UINT64_MAX ? 0 : MIN(fastest_ns, charged_ns(own));
    const uint64_t rest_ns = REST_FACTOR * (charged_ns(own) - free_ns);
    return rest_ns < TICK_NS ? rest_ns : MIN(rest_ns * slow, rest_limit_ms(own, slow) * NS_PER_MS);
}

void turn_pace_note(struct turn_paces *all, struct turn_outcome turn, uint64_t now_ns)
{
    if (!turn.delayed_others && all->clients->len == 0)
        return;
    const struct pace before = pace_of(all, turn.client);
    const bool failed =
        turn.expired && turn.delayed_others && turn_pace_limit_ms(all, turn.client) == TURN_MAX_MS;
    struct pace own = {.client = turn.client,
                       .took_ns = MAX(turn.took_ns, 1),
                       .took_before_ns = before.took_ns,
                       .ended_ns = now_ns,
                       .failures = failed ? before.failures + 1 : 0};
    for (guint i = all->clients->len; i-- > 0;)
        if (pace_at(all, i)->client == turn.client)
            g_array_remove_index(all->clients, i);
    if (turn.delayed_others)
        own.rest_ns = rest_after(&own, all);
    g_array_append_val(all->clients, own);
}

uint64_t turn_pace_limit_ms(const struct turn_paces *all, uint64_t client)
{
    const struct pace p = pace_of(all, client);
    const uint64_t ms = 2 * MAX(p.took_ns, p.took_before_ns) / NS_PER_MS;
    return CLAMP(ms, TURN_MIN_MS, TURN_MAX_MS);
}

bool turn_pace_is_hopeless(const struct turn_paces *all, uint64_t client)
{
    return pace_of(all, client).failures >= 2;
}

bool turn_pace_is_slow(const struct turn_paces *all, uint64_t client, uint64_t now_ns)
{
    const struct pace p = pace_of(all, client);
    return is_slow(&p, now_ns);
}

enum turn_readiness turn_pace_readiness(const struct turn_paces *all, uint64_t client,
                                        uint64_t now_ns)
{
    const struct pace p = pace_of(all, client);
    /* A write that recalls the row from this client looks like a pause of one round trip. */
    const bool is_unused = now_ns >= all->used_ns + p.took_ns + TICK_NS;
    if (now_ns >= p.ended_ns + p.rest_ns || is_unused)
        return TURN_READY;
    return p.rest_ns < TICK_NS ? TURN_YIELDS : TURN_RESTS;
}
