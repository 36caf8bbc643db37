/* SPDX-License-Identifier: Apache-2.0 */
/* How long a disk takes. */
#include "tests/sim/disk.h"

#define READ_BYTES KIB(64) /* with read-ahead */
#define SLICE      MS(100)

uint64_t sim_disk_transfer(struct sim_disk *d, uint64_t bytes)
{
    const uint64_t now = d->node->sim->now;
    if (d->rate == 0)
        return 0;
    d->busy_until = MAX(d->busy_until, now) + SEC(bytes) / d->rate;
    return d->busy_until - now;
}

uint64_t sim_disk_sync_latency(struct sim_disk *d)
{
    struct sim *s = d->node->sim;
    uint64_t t = d->sync_time ? sim_spread(&s->disk_rng, d->sync_time) : 0;
    if (t > 0 && !s->quiet && rng_chance(&s->disk_rng, s->profile.sync_slow))
        t *= 20;
    t += d->sync_delay + (d->sync_jitter ? rng_below(&s->disk_rng, d->sync_jitter) : 0);
    if (d->hung_until > s->now)
        t += d->hung_until - s->now;
    if (d->busy_until > s->now)
        t += d->busy_until - s->now;
    return t;
}

static uint64_t wait_for_slice(struct sim_disk *d)
{
    const uint64_t now = d->node->sim->now;
    if (d->slice_reads == 0)
        return 0;
    const uint64_t due = MAX(d->throttled_until, now - now % SLICE);
    d->throttled_until = due + SLICE / d->slice_reads;
    return MAX(due - due % SLICE, now) - now;
}

uint64_t sim_disk_read_latency(struct sim_disk *d)
{
    struct sim_node *sn = d->node;
    struct rng *r = &sn->cold.rng;
    const uint64_t time = d->read_time;
    if (time > 0)
        return time / 2 + rng_below(r, time) + sim_disk_transfer(d, READ_BYTES) + wait_for_slice(d);
    /* Now and then a disk takes longer than an election. */
    return sim_spread(r, rng_below(r, 1000) == 0 ? MS(500) : sn->cold.read_time);
}
