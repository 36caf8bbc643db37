/* SPDX-License-Identifier: Apache-2.0 */
/*
 * rebalance.h - the part of `raftfsctl rebalance` that spreads replicas over the nodes (balance.h):
 * says what moves, asks each group for its new home once (rehome.h), and waits until the new
 * replicas count.
 */
#pragma once

#include "cluster/ctl/change.h"

/* Adds `replicas` to the object that is open in j. only_to: the one node that may receive replicas;
 * 0: any. Returns an exit status. */
int rebalance_replicas(struct ctl *ctl, const struct change_options *o, uint32_t only_to,
                       struct json *j);
