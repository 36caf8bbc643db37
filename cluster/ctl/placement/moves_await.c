/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/ctl/placement/moves_await.h"

#include <glib.h>
#include "cluster/base/clock.h"

#define LOOK_US 200000

int moves_await(moves_look_fn *look, void *arg, unsigned patience_s, struct errmsg *msg)
{
    for (uint64_t advanced_ns = clock_mono_ns();; g_usleep(LOOK_US)) {
        const bool last_chance = clock_mono_ns() - advanced_ns >= patience_s * UINT64_C(1000000000);
        const int state = look(arg, last_chance, msg);
        if (state == MOVES_ADVANCED)
            advanced_ns = clock_mono_ns();
        else if (state != MOVES_STALLED || last_chance)
            return state;
    }
}
