/* SPDX-License-Identifier: Apache-2.0 */
/*
 * rebalance_auto.h - `raftfsctl rebalance` with automatic placement: prints the planner's moves, starts it
 * at once, and waits until it is done. It has the output of change.h and rebalance.h together. The planner
 * measures again after each batch, so what it does may differ from what was printed first.
 */
#pragma once

#include "cluster/ctl/placement/change.h"

#define REBALANCE_IS_MANUAL (-1) /* nothing was done or printed */

/* Returns that, or an exit status. The outcome is in the object that is open in j. */
int rebalance_auto(struct ctl *ctl, const struct change_options *o, struct json *j);
