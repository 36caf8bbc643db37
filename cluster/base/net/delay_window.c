/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/base/net/delay_window.h"

#include <glib.h>

#define PERIOD_NS         UINT64_C(10000000000)
#define BASE_RISE_NS      UINT64_C(100000000)
#define FLOOR_RISE_MAX_NS UINT64_C(1000000000)

static uint64_t least_of(uint64_t known_ns, uint64_t ns)
{
    return known_ns > 0 ? MIN(known_ns, ns) : ns;
}

static uint64_t update_base(struct delay_window *w, uint64_t took_ns, uint64_t now_ns)
{
    const uint64_t period = now_ns / PERIOD_NS;
    if (period > w->period + 1)
        w->least_ns[0] = w->floor_ns = 0;
    if (period > w->period) {
        w->least_ns[1] = w->least_ns[0];
        w->least_ns[0] = 0;
        w->period = period;
    }
    w->least_ns[0] = least_of(w->least_ns[0], took_ns);
    w->floor_ns = least_of(w->floor_ns, took_ns);
    return MIN(least_of(w->least_ns[1], w->least_ns[0]), w->floor_ns + BASE_RISE_NS);
}

/* Rounded up, so that a window of a few units moves, too. */
static uint64_t share_of(uint64_t bytes, uint64_t part, uint64_t whole)
{
    return (bytes * part + whole - 1) / whole;
}

void delay_window_sample(struct delay_window *w, uint64_t bytes, uint64_t in_flight,
                         uint64_t began_ns, uint64_t now_ns)
{
    const uint64_t took_ns = MAX(now_ns - began_ns, 1);
    const uint64_t delay_ns = took_ns - update_base(w, took_ns, now_ns);
    if (delay_ns > w->target_ns) {
        const uint64_t excess_ns = MIN(delay_ns - w->target_ns, w->target_ns);
        w->size -= MIN(share_of(bytes, excess_ns, 2 * w->target_ns), w->size - w->least);
    } else if (in_flight >= w->size / 2) { /* else it says nothing about a larger window */
        w->size = MIN(w->size + share_of(bytes, w->target_ns - delay_ns, w->target_ns), w->most);
    }
}

void delay_window_raise_floor(struct delay_window *w)
{
    const uint64_t recent_ns = least_of(w->least_ns[1], w->least_ns[0]);
    w->floor_ns = MAX(w->floor_ns, MIN(recent_ns, FLOOR_RISE_MAX_NS));
}

void delay_window_forget_base(struct delay_window *w)
{
    w->least_ns[0] = w->least_ns[1] = w->floor_ns = 0;
}
