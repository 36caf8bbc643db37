/* SPDX-License-Identifier: Apache-2.0 */
/*
 * rebalance.h - the part of `raftfsctl rebalance` that spreads replicas over the nodes (planner.h):
 * says what moves, asks each group for its new home once (rehome.h), and waits until the new
 * replicas count.
 */
#pragma once

#include "cluster/ctl/placement/change.h"
#include "cluster/ctl/placement/rehome.h"

/* Adds `replicas` to the object that is open in j. only_to: the one node that may receive replicas;
 * 0: any. Returns an exit status. */
int rebalance_replicas(struct ctl *ctl, const struct change_options *o, uint32_t only_to,
                       struct json *j);

/* How long moves may make no progress. Long enough for a whole replica: nothing counts as arrived before. */
unsigned rebalance_patience_s(const struct ctl *ctl);
void rebalance_print_move(const struct balance_move *m);
void rebalance_move_json(const struct balance_move *m, uint64_t bytes, enum rehome_state state,
                         struct json *j);
