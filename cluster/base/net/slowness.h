/* SPDX-License-Identifier: Apache-2.0 */
/*
 * slowness.h - a deadline that grows while a peer is slow, and shrinks again.
 *
 * Each timeout doubles the deadline, and each quick reply halves it. It is meant only for a peer whose
 * machine still answers (tcp_stall.h), so that it delays no failover. A zeroed struct means a quick peer.
 * Any thread; of two concurrent updates one may be lost.
 */
#pragma once

#include "cluster/base/defs.h"

/* A client can wait for so long on a useless connection, and still keep its session. */
#define SLOW_DEADLINE_MAX_MS 12000u

struct slowness {
    unsigned ms; /* atomic: how long the peer has lately needed, at least */
};

static inline unsigned slowness_deadline_ms(const struct slowness *s, unsigned usual_ms)
{
    unsigned ms = 2 * __atomic_load_n(&s->ms, __ATOMIC_RELAXED);
    return MAX(ms, usual_ms);
}

static inline void slowness_timed_out(struct slowness *s, unsigned deadline_ms)
{
    __atomic_store_n(&s->ms, MIN(deadline_ms, SLOW_DEADLINE_MAX_MS / 2), __ATOMIC_RELAXED);
}

static inline void slowness_replied(struct slowness *s, uint64_t took_ms)
{
    unsigned ms = __atomic_load_n(&s->ms, __ATOMIC_RELAXED);
    if (took_ms < ms)
        __atomic_store_n(&s->ms, MAX((unsigned)took_ms, ms / 2), __ATOMIC_RELAXED);
}
