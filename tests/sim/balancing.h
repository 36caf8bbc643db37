/* SPDX-License-Identifier: Apache-2.0 */
/*
 * balancing.h - a third of the runs with healing (healing.h) also have unequal disks, which change their
 * sizes, and automatic placement (cluster/node/balance/balancer.h). The arranger's requests switch it off,
 * and it is switched on again every few seconds. So its moves meet all faults, and all checks.
 *
 * The functions do nothing in other runs.
 */
#pragma once

#include "tests/sim/sim.h"

void balancing_init(struct sim *s);
/* After the faults: the planner must come to an end. It leaves placement manual. */
void balancing_last(struct sim *s);
