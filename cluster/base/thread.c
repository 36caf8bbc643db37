/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/base/thread.h"

#include <errno.h>

bool cond_wait_until(pthread_cond_t *cond, pthread_mutex_t *lock, uint64_t until_ns)
{
    const struct timespec until = clock_timespec(until_ns);
    return pthread_cond_clockwait(cond, lock, CLOCK_MONOTONIC, &until) != ETIMEDOUT;
}
