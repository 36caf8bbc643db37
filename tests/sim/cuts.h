/* SPDX-License-Identifier: Apache-2.0 */
/*
 * cuts.h - links that stay cut, in one direction or both, while progress is demanded.
 *
 * Any two places keep a link or a common neighbour among the nodes. The nodes find their detours
 * themselves. The simulated clients, which share place 0, are told one.
 */
#pragma once

#include "tests/sim/sim.h"

/* Whether this run has such cuts after its other faults. Not if nodes come and go: the only
 * neighbour might be removed. */
bool cuts_are_drawn(const struct sim *s);
/* Cuts random links. None may be blocked yet. */
void cuts_begin(struct sim *s);
void cuts_end(struct sim *s); /* does nothing without cuts_begin */
/* A common neighbour of two places with such a cut between them; else 0. */
unsigned cuts_third_node(const struct sim *s, unsigned a, unsigned b);
