/* SPDX-License-Identifier: Apache-2.0 */
/* parallel.h - calls a blocking function on several threads, and waits. Not for code in the simulator. */
#pragma once

#include "cluster/base/defs.h"

typedef int parallel_fn(void *ctx, size_t i);

/*
 * Calls each(ctx, i) for all i below n, in any order. Returns 0, or the first negative result; no further call begins
 * after that.
 *
 * At most `threads` calls run at a time, one of them on the caller's thread. With n threads, a call that hangs delays
 * no other. If a thread cannot be started, the others do its work.
 */
NODISCARD int parallel_run(size_t n, size_t threads, parallel_fn *each, void *ctx);
