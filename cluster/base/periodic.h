/* SPDX-License-Identifier: Apache-2.0 */
/*
 * periodic.h - a background thread that calls a function at intervals, or when it is woken.
 *
 * The thread takes no signals. The lock is a leaf and is not held during a call. Not for code in the simulator.
 */
#pragma once

#include <limits.h>
#include "cluster/base/thread.h"

#define PERIODIC_IDLE UINT_MAX /* as an interval: until it is woken */

/* Returns the interval until its next call, in milliseconds. */
typedef unsigned periodic_fn(void *ctx);

/* Zero: not started. */
struct periodic {
    periodic_fn *fn;
    void *ctx;
    unsigned interval_ms;
    pthread_t thread;
    pthread_mutex_t lock;
    pthread_cond_t changed;
    bool started, woken, stopping;
};

/* The first call comes after first_ms. -ERR_NO_MEMORY: no thread could be started. */
NODISCARD int periodic_start(struct periodic *p, periodic_fn *fn, void *ctx, unsigned first_ms);
/* Ends the interval now; during a call, the next interval. From any thread, between start and stop. */
void periodic_wake(struct periodic *p);
/* Waits for the call in progress, and drops a wake-up that is pending. Does nothing if it is not started. */
void periodic_stop(struct periodic *p);
