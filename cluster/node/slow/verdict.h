/* SPDX-License-Identifier: Apache-2.0 */
/*
 * verdict.h - which parts of this node count as slow, and for how long.
 *
 * A node that leads nothing has little load, and so may look well. Therefore a verdict outlasts its evidence by
 * a minute, and each relapse doubles that, up to 32 minutes. A restart ends it. node.slow_parts has the result.
 */
#pragma once

#include "cluster/base/proto/slow_part.h"
#include "cluster/node/impl.h"

void verdicts_init(struct node *n);
void verdicts_finish(struct node *n);
void verdicts_tick(struct node *n);
/* Gives the verdict, or renews it. The figures are in the part's unit. */
void verdict_give(struct node *n, enum slow_part part, uint64_t own, uint64_t others);
/* Returns their number. */
uint32_t verdicts_list(const struct node *n, struct slow_verdict ret[SLOW_PARTS]);
/* For NODE_STATUS: appends this node's verdicts, and those that others have reported. Returns the new count. */
uint32_t verdict_counters(struct node *n, struct counter *ret, uint32_t count, uint32_t max);
