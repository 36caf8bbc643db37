/* SPDX-License-Identifier: Apache-2.0 */
/*
 * slow_link.h - compares this machine's network link with those of the others.
 *
 * From one end, a bad cable looks like a slow network. So a node whose connections stay full or lose packets
 * (link/meter.h) runs a *test*. It picks two to four *witnesses*, each on a machine of its own, and has its
 * links to them and those between them sampled at the same time (sampler.h). Rates from earlier times would
 * condemn every node of a network that has just become slow.
 *
 * link_judge.h says what a test shows. While a verdict holds, the node checks its link every 15 s.
 */
#pragma once

#include "cluster/node/impl.h"

void slow_link_init(struct node *n);
void slow_link_finish(struct node *n);
void slow_link_tick(struct node *n);
