/* SPDX-License-Identifier: Apache-2.0 */
/* Orders short READ replies, so that a shortened file does not end with zeros. */
#include "fs/fuse/kcache/kcache.h"

#include "cluster/base/clock.h"

#define YIELD_NS UINT64_C(1000000000)

void read_order_end(struct read_order *o, bool had_end)
{
    if (had_end)
        o->end_ns = clock_mono_ns();
    o->reading--;
}

void read_order_yield(struct read_order *o, uint64_t began_ns)
{
    const struct timespec pause = {.tv_nsec = 1000000};
    uint64_t now_ns = clock_mono_ns(), until_ns = now_ns + YIELD_NS;

    o->reading--;
    /* The READ that contains the end was sent first, but its worker may not have started, or there
     * may be no such READ. */
    while (o->end_ns < began_ns && now_ns < until_ns &&
           (o->reading || now_ns < began_ns + KERNEL_DELAY_NS)) {
        (void)nanosleep(&pause, NULL);
        now_ns = clock_mono_ns();
    }
}
