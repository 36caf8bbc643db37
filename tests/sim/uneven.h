/* SPDX-License-Identifier: Apache-2.0 */
/*
 * uneven.h - disks and links that are unequal, and change while a drawn run has faults.
 *
 * One part of one, two or all nodes gets 2 to 40 times slower for some seconds: in a step, in a ramp, or
 * flapping. Disks and links do that independently, and are sound again when the faults end.
 */
#pragma once

#include "tests/sim/sim.h"

void uneven_begin(struct sim *s);
