/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/store/state/read_watch.h"

#include <stdatomic.h>
#include "cluster/base/clock.h"

/* Threads beyond this number share slots. One may then hide another's read, but never prolongs it. */
#define SLOTS 256
/* A quicker call was served by a cache, or by a disk that is fast beyond doubt. */
#define QUICK_NS 1000000

struct slot {
    _Alignas(64) _Atomic uint64_t began_ns; /* 0: no call is under way */
};

static struct slot slots[SLOTS];
static _Atomic unsigned n_threads;
static _Atomic uint64_t n_ended;
static _Thread_local struct slot *own;

void read_watch_begin(void)
{
    if (!own)
        own = &slots[n_threads++ % SLOTS];
    atomic_store_explicit(&own->began_ns, clock_mono_ns(), memory_order_relaxed);
}

void read_watch_end(void)
{
    if (clock_mono_ns() - own->began_ns > QUICK_NS)
        n_ended++;
    atomic_store_explicit(&own->began_ns, 0, memory_order_relaxed);
}

uint64_t read_watch_ended(void)
{
    return n_ended;
}

uint64_t read_watch_oldest(void)
{
    const uint64_t now = clock_mono_ns();
    uint64_t oldest = 0;
    for (const struct slot *s = slots; s < slots + SLOTS; s++) {
        const uint64_t began = s->began_ns;
        if (began > 0 && began + QUICK_NS < now && (oldest == 0 || began < oldest))
            oldest = began;
    }
    return oldest;
}
