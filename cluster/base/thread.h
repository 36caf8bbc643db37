/* SPDX-License-Identifier: Apache-2.0 */
/* thread.h - what pthreads makes cumbersome. Not for code that runs in the simulator. Any thread. */
#pragma once

#include <pthread.h>
#include "cluster/base/clock.h"

/* pthread_cond_wait, at most until clock_mono_ns reaches until_ns. False: that time has come. The
 * condition variable needs no attribute for the clock. */
bool cond_wait_until(pthread_cond_t *cond, pthread_mutex_t *lock, uint64_t until_ns);
