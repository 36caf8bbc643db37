/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/sim/balancing.h"

#include "cluster/node/balance/balancer.h"
#include "cluster/node/balance/move_batch.h"
#include "cluster/node/member/records.h"
#include "tests/sim/disk.h"

#define ENDS_WITHIN SEC(300)
#define ENDED_AFTER SEC(4) /* without a batch */

static bool is_drawn(const struct sim *s)
{
    return s->healing && s->arranger && s->options.seed % 3 == 0;
}

/* Returns group 0 at a leader that has applied the mode; or NULL. */
static struct group *set_mode(struct sim *s, const char *mode)
{
    struct group *done = NULL;
    for (unsigned i = 0; i < s->n; i++) {
        struct node *n = s->nodes[i].stopped ? NULL : s->nodes[i].node;
        struct group *g0 = n ? node_group(n, 0) : NULL;
        if (!g0 || !g0->leading || !group_is_leader(g0))
            continue;
        if (record_propose(g0, BALANCE_MODE_RECORD, bytes_str(mode)) == 0)
            done = g0;
        balancer_hurry(g0);
    }
    return done;
}

static void resize_run(struct sim *s, struct event *e)
{
    struct rng *r = &s->reads_rng;
    if (s->quiet)
        return;
    for (unsigned i = 0; i < s->n; i++)
        if (s->nodes[i].disk->size == 0 || rng_below(r, 32) == 0)
            s->nodes[i].disk->size = GIB(1) << rng_below(r, 4);
    (void)set_mode(s, BALANCE_AUTO);
    sim_post(s, EVENT_NEW(struct event, resize_run), rng_below(r, SEC(1)));
}

void balancing_init(struct sim *s)
{
    if (!is_drawn(s))
        return;
    s->profile.arrange_pause = MAX(s->profile.arrange_pause, SEC(2));
    s->profile.fault_time *= 2;
    sim_post(s, EVENT_NEW(struct event, resize_run), MS(100));
}

static void await_end(struct sim *s, const char *mode, uint64_t calm)
{
    const uint64_t deadline = s->now + ENDS_WITHIN;
    struct move_batch batch;
    for (uint64_t moved_at = s->now; s->now - moved_at < calm; sim_step(s, s->now + MS(100))) {
        const struct group *g0 = set_mode(s, mode);
        if (g0 && move_batch_load(g0, &batch))
            moved_at = s->now;
        CHECK(s, s->now < deadline, "the planner's moves do not end in mode %s", mode);
    }
}

void balancing_last(struct sim *s)
{
    if (!is_drawn(s))
        return;
    await_end(s, BALANCE_AUTO, ENDED_AFTER);
    await_end(s, BALANCE_MANUAL, SEC(1));
}
