/* SPDX-License-Identifier: Apache-2.0 */
/*
 * sampler.h - measures the link from any member to any other, for a short time.
 *
 * The sending end watches what TCP delivers and retransmits, so the load of the receiving process hardly
 * matters. It adds PADDING until the link is full, or carries `tick_bytes` in each tick.
 *
 * A sample's rate, in bytes a second, is the least that the link can carry. With was_full it is also the most.
 */
#pragma once

#include "cluster/node/link/conn.h"

#define SAMPLE_WARM_UP_MS     100 /* before the measured time: TCP speeds up, and buffers fill */
#define SAMPLE_MS_MAX         30000U
#define SAMPLE_TICK_BYTES_MAX MIB(2)

/* Called for each sample that arrives: perhaps twice, perhaps never. */
typedef void sample_fn(struct node *n, uint64_t ticket, const struct msg_link_sample *sample);

void sampler_init(struct node *n, sample_fn *on_sample);
void sampler_finish(struct node *n);
void sampler_tick(struct node *n);
/* Has the node `from`, which may be this one, measure its link to m->to. Returns a new ticket. */
uint64_t sampler_ask(struct node *n, uint32_t from, const struct msg_link_measure *m);

int serve_link_measure(struct conn *c, uint64_t id, struct bytes body);
int serve_link_sample(struct conn *c, uint64_t id, struct bytes body);
int serve_padding(struct conn *c, uint64_t id, struct bytes body);
