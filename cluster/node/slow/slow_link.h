/* SPDX-License-Identifier: Apache-2.0 */
/*
 * slow_link.h - compares this machine's network link with those of the others.
 *
 * From one end, a bad cable looks like a slow network. So a node whose connections stay full or lose packets
 * (link/meter.h) runs a *test*. It picks two to four *witnesses*, each on a machine of its own, and has its
 * links to them and those between them sampled at the same time (sampler.h). Rates from earlier times would
 * condemn every node of a network that has just become slow.
 *
 * Two tests in a row must agree. The link to the nearest machine must be among the bad ones, or a thin line between
 * two sites would condemn every node.
 *
 * Slow: the links to most witnesses were full, while one between witnesses carried
 * SLOW_FACTOR times as much as this whole machine. So clients and other programs can only speak for a node.
 * Sending and receiving are tested apart.
 *
 * Lossy: the links to most witnesses lose 1% of their packets, and SLOW_FACTOR times as many as one between
 * witnesses. Congestion loses packets, too, so a busy direction counts only if both directions lose 3%, and
 * the witnesses are made busy as well.
 *
 * The first test only watches the ordinary traffic. But a slow leader leaves the other links idle, so the next one
 * may need padding. It gets that only up to about 100 Mbit/s, and again only after 30 s or if the rate has halved.
 */
#pragma once

#include "cluster/node/impl.h"

void slow_link_init(struct node *n);
void slow_link_finish(struct node *n);
void slow_link_tick(struct node *n);
