/* SPDX-License-Identifier: Apache-2.0 */
/*
 * intake.h - how workers wait for the kernel's next request.
 *
 * A program asks again some microseconds after it has its answer. So a worker that has just answered
 * may poll for a moment (cluster/base/net/busy_poll.h), and meanwhile no request wakes another worker. All
 * other idle workers sleep, and each request wakes one of them. So no request waits for a worker that
 * is at another one.
 *
 * Threads: any.
 */
#pragma once

#include <sys/types.h>
#include "cluster/base/defs.h"

struct intake;

/* The device is borrowed; from now on it blocks only without `polls`. In that case the process gets a handler for
 * SIGUSR1. 0 or a negative errno. */
NODISCARD int intake_create(int device, bool polls, struct intake **ret);
void intake_destroy(struct intake *in);

/* Calls `take`, which reads from the device, until it gives something else than -EAGAIN. Returns that, or the
 * negative errno of the wait. */
typedef int intake_fn(void *arg);
NODISCARD int intake_read(struct intake *in, intake_fn *take, void *arg);
/* From now on a read that would block fails with ESHUTDOWN, also one that waits already. */
void intake_stop(struct intake *in);
