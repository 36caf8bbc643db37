/* SPDX-License-Identifier: Apache-2.0 */
/* thread.h - starts threads, and waits with a deadline. Not for code in the simulator. Any thread. */
#pragma once

#include <pthread.h>
#include "cluster/base/clock.h"

/* Starts a thread with signals blocked, so that they go to the program's main thread. With
 * ret NULL it is detached. 0 or a negative errno, which is no code of err.h. */
NODISCARD int thread_start_masked(pthread_t *ret, void *(*run)(void *), void *arg);

/* pthread_cond_wait, at most until clock_mono_ns reaches until_ns. False: that time has come. The
 * condition variable needs no attribute for the clock. */
bool cond_wait_until(pthread_cond_t *cond, pthread_mutex_t *lock, uint64_t until_ns);
