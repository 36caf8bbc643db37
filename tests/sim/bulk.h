/* SPDX-License-Identifier: Apache-2.0 */
/*
 * bulk.h - clients that write as fast as the cluster lets them, and the runs that have them.
 *
 * Like a real client, such a writer does not resend a request that is merely slow, but finds out
 * when its group has another leader. Its values are in no history; the replicas must agree on them.
 */
#pragma once

#include "tests/sim/client.h"

struct bulk_writer {
    struct sim_client *client;
    unsigned shard;
    uint32_t bytes;  /* of each write; 0: it reads instead */
    unsigned window; /* writes under way; 0: it pauses */

    unsigned under_way;
    uint64_t answers;
    uint64_t written;     /* bytes that were acknowledged */
    uint64_t answered_at; /* or since when it has waited for the first answer */
    uint64_t longest_gap; /* that it has waited for the next answer; a script may reset it */
};

void bulk_draw(struct sim *s); /* with SIM_SEED_BULK: adapts the profile */
void bulk_init(struct sim *s); /* with SIM_SEED_BULK: adds writers, which work in bursts */
void bulk_finish(struct sim *s);
/* It begins paused, and belongs to the run. For machines, see bandwidth.h. */
struct bulk_writer *bulk_add(struct sim *s, unsigned machine, uint32_t bytes);
void bulk_last(struct sim *s);        /* all writers pause */
void bulk_count(struct sim_node *sn); /* takes over the node's counters of flow control */
