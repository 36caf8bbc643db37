/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/unit/fs/guest/lease_clock.h"

#include <stdatomic.h>

static _Atomic uint64_t now_ns = 1000000 * MS;
static _Atomic uint64_t slept_ns;

/* NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp): the linker's names */
uint64_t __wrap_clock_boot_ns(void);
int __wrap_nanosleep(const struct timespec *duration, struct timespec *rest);

uint64_t __wrap_clock_boot_ns(void)
{
    return now_ns;
}

int __wrap_nanosleep(const struct timespec *duration, struct timespec *rest UNUSED)
{
    const uint64_t ns = (uint64_t)duration->tv_sec * 1000 * MS + (uint64_t)duration->tv_nsec;

    slept_ns += ns;
    now_ns += ns;
    return 0;
}
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */

void pass_time(uint64_t ns)
{
    now_ns += ns;
}

uint64_t take_slept_ns(void)
{
    return atomic_exchange(&slept_ns, 0);
}
