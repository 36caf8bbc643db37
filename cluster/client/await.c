/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/client/await.h"

#include <glib.h>
#include "cluster/base/clock.h"

bool await_again(uint64_t deadline_ns, unsigned pause_us)
{
    if (clock_mono_ns() >= deadline_ns)
        return false;
    g_usleep(pause_us);
    return true;
}

int await(await_step_fn *step, void *ctx, unsigned limit_s, unsigned pause_us, struct errmsg *msg)
{
    const uint64_t limit_ms = limit_s * UINT64_C(1000);
    for (uint64_t deadline_ns = clock_deadline(limit_ms);; g_usleep(pause_us)) {
        const bool last_chance = clock_mono_ns() >= deadline_ns;
        const int state = step(ctx, last_chance, msg);
        if (state == AWAIT_ADVANCED)
            deadline_ns = clock_deadline(limit_ms);
        else if (state != AWAIT_STALLED || last_chance)
            return state;
    }
}
