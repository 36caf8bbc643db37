/* SPDX-License-Identifier: Apache-2.0 */
/*
 * verdict.h - the verdicts on this node's parts (verdict_plan.h), with their log lines and counters.
 *
 * node.slow_parts has those that hold. A restart ends them.
 */
#pragma once

#include "cluster/node/impl.h"
#include "cluster/node/slow/verdict_plan.h"

void verdicts_init(struct node *n);
void verdicts_finish(struct node *n);
void verdicts_tick(struct node *n);
void verdict_take(struct node *n, enum slow_part part, struct finding f);
bool verdict_holds(const struct node *n, enum slow_part part);
/* Returns their number. */
uint32_t verdicts_list(const struct node *n, struct slow_verdict ret[SLOW_PARTS]);
/* Adds this node's verdicts to a status, and those that others have reported. */
void verdict_counters(struct node *n, struct counter_list *list);
