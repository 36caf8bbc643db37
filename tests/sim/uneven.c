/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/sim/uneven.h"
#include "tests/sim/bandwidth.h"
#include "tests/sim/disk.h"

#define STEP MS(100)

/* What each unit of a ratio adds. */
#define SYNC_DELAY MS(15)
#define READ_TIME  MS(5)
#define LOSS       5000U

enum part { SYNCS, JITTER, DISK_RATE, READS, LINK_RATE, LINK_LOSS };
enum shape { SHAPE_STEP, SHAPE_RAMP, SHAPE_FLAP, SHAPES };
enum { OUT = 1, IN = 2 };

struct episode {
    struct event event;
    enum part first, last; /* that may be drawn */

    enum part part;
    enum shape shape;
    unsigned nodes, directions; /* bits */
    unsigned ratio;
    uint64_t begins, ends, flap_time;
};

static unsigned draw_nodes(struct sim *s)
{
    struct rng *r = &s->reads_rng;
    const unsigned leader = host_leader(s);
    const unsigned one = 1U << (leader && rng_below(r, 2) ? leader : rng_between(r, 1, s->n));
    const unsigned sets[] = {one, one, one | 1U << rng_between(r, 1, s->n), UINT_MAX};
    return sets[rng_below(r, ARRAY_LEN(sets))];
}

static void draw(struct sim *s, struct episode *e)
{
    static const char *const parts[] = {"syncs", "jitter",    "disk rate",
                                        "reads", "link rate", "loss"};
    static const char *const shapes[] = {"step", "ramp", "flap"};
    static const unsigned ratios[] = {2, 3, 4, 5, 6, 10, 20, 40};
    struct rng *r = &s->reads_rng;
    e->part = (enum part)rng_between(r, e->first, e->last);
    e->shape = (enum shape)rng_below(r, SHAPES);
    e->nodes = draw_nodes(s);
    e->directions = (unsigned)rng_between(r, OUT, OUT | IN);
    e->ratio = ratios[rng_below(r, ARRAY_LEN(ratios))];
    e->begins = s->now + rng_below(r, SEC(6));
    e->ends = e->begins + rng_between(r, SEC(1), SEC(12));
    e->flap_time = rng_between(r, STEP, SEC(3));
    trace_line(s, "FAULT from %.1f to %.1f s: %s of nodes %#x, %u times worse in a %s",
               (double)e->begins / 1e9, (double)e->ends / 1e9, parts[e->part], e->nodes, e->ratio,
               shapes[e->shape]);
}

/* 1: the part is sound. */
static unsigned present_ratio(const struct sim *s, const struct episode *e)
{
    if (s->quiet || s->now < e->begins || s->now >= e->ends)
        return 1;
    const uint64_t age = s->now - e->begins;
    if (e->shape == SHAPE_RAMP)
        return 1 + (unsigned)(e->ratio * age / (e->ends - e->begins));
    return e->shape == SHAPE_FLAP && age / e->flap_time % 2 ? 1 : e->ratio;
}

static struct lane lane_of(const struct sim *s, enum part part, unsigned ratio)
{
    if (part == LINK_LOSS)
        return (struct lane){s->profile.link_rate, (ratio - 1) * LOSS};
    return (struct lane){.rate = s->profile.link_rate / ratio};
}

static void apply(struct sim_node *sn, const struct episode *e, unsigned ratio)
{
    struct sim *s = sn->sim;
    const uint64_t rate = s->profile.disk_rate;
    switch (e->part) {
    case SYNCS:
        sn->disk->sync_delay = (ratio - 1) * SYNC_DELAY;
        return;
    case JITTER:
        sn->disk->sync_jitter = (ratio - 1) * SYNC_DELAY * 2;
        return;
    case DISK_RATE:
        sn->disk->rate = (rate > 0 || ratio == 1 ? rate : 4 * s->profile.link_rate) / ratio;
        return;
    case READS:
        sn->disk->read_time = (ratio - 1) * READ_TIME;
        return;
    case LINK_RATE:
    case LINK_LOSS:
        bandwidth_set_lanes(s, sn->id, lane_of(s, e->part, e->directions & OUT ? ratio : 1),
                            lane_of(s, e->part, e->directions & IN ? ratio : 1));
        return;
    }
}

static void episode_run(struct sim *s, struct event *event)
{
    struct episode *e = container_of(event, struct episode, event);
    for (unsigned id = 1; id <= s->n; id++)
        if (e->nodes >> id & 1)
            apply(sim_node(s, id), e, present_ratio(s, e));
    if (s->quiet)
        return;
    if (s->now >= e->ends)
        draw(s, e);
    sim_post(s, g_memdup2(e, sizeof(*e)), STEP);
}

static void vary(struct sim *s, enum part first, enum part last)
{
    struct episode *e = EVENT_NEW(struct episode, episode_run);
    e->first = first;
    e->last = last;
    sim_post(s, &e->event, 0);
}

void uneven_begin(struct sim *s)
{
    if (rng_below(&s->reads_rng, 3) > 0)
        vary(s, SYNCS, READS);
    if (s->profile.link_rate > 0 && rng_below(&s->reads_rng, 3) > 0)
        vary(s, LINK_RATE, LINK_LOSS);
}
