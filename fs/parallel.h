/* SPDX-License-Identifier: Apache-2.0 */
/*
 * parallel.h - runs independent operations on a volume at the same time, so that they share
 * round trips and syncs of the log.
 */
#pragma once

#include "fs/volume.h"

/* Calls each(ctx, i) for all i below n, in any order, in threads that have the caller's cancel and
 * patience. Returns 0, or the first negative result; no further call begins after that. */
NODISCARD int parallel_each(size_t n, int (*each)(void *ctx, size_t i), void *ctx);
