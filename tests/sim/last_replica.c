/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Healing never removes the last good replica. A node stays down until healing gives its group a new
 * home. Before the new replica votes, the group's other two nodes fail, and the first one returns: it
 * has the only replica that is up, and no leader speaks to it. The checks of healing.h watch that it
 * keeps the replica. Drawn runs hardly ever keep a group without a leader for long enough.
 *
 *     last_replica     a fresh seed; RAFTFS_SEED=n replays, RAFTFS_SIM_LOG=1 prints everything
 */
#include <stdio.h>
#include "cluster/base/placement/placement.h"
#include "cluster/node/member/replica_drop.h"
#include "tests/lib/draw.h"
#include "tests/sim/client.h"
#include "tests/sim/healing.h"

#define GID      1
#define PATIENCE SEC(60)
#define ALONE    (2 * DROP_QUIET * MS((uint64_t)ELECTION_TICKS * TICK_MS))

/* Seven nodes, so that group 0 goes on without three. */
static const struct profile healing = {
    .nodes = 7,
    .groups = 1,
    .heal_after_s = 2,
    .arrange_pause = SEC(3),
    .clients = 2,
    .ops_per_client = 100,
    .window = 2,
    .think = MS(100),
    .drift_ppm = 5000,
    .flush_log_bytes = KIB(8),
    .segment_bytes = KIB(64),
    .net_delay = MS(2),
    .net_jitter = MS(1),
    .sync_time = MS(2),
};

static void await_idle(struct sim *s)
{
    for (uint64_t end = s->now + PATIENCE; !clients_idle(s) || !arranger_idle(s);) {
        CHECK(s, s->now < end, "the clients do not finish");
        sim_step(s, s->now + MS(100));
    }
}

/* The nodes of the group's home; empty while group 0 has no leader. */
static struct node_set home_of(struct sim *s)
{
    const struct kv *kv = check_owner_state(s, 0);
    const struct kv_group *row = kv ? kv_group(kv, GID) : NULL;
    return row ? node_set_of(row->home, row->n_home) : (struct node_set){0};
}

static void await_new_home(struct sim *s, unsigned lost)
{
    for (uint64_t end = s->now + PATIENCE;; sim_step(s, s->now + MS(1))) {
        const struct node_set home = home_of(s);
        if (home.n > 0 && !node_set_has(&home, lost))
            return;
        CHECK(s, s->now < end, "node %u is not healed", lost);
    }
}

static void play(struct sim *s)
{
    const struct node_set old = home_of(s);
    CHECK(s, old.n == PLACEMENT_REPLICAS, "group %d lives on %u nodes", GID, old.n);
    const unsigned first = old.ids[rng_below(&s->rng, old.n)];
    const struct node_set others = node_set_replace(&old, first, 0);
    host_stop(sim_node(s, first), END_POWER_LOSS);
    await_new_home(s, first);
    for (unsigned i = 0; i < others.n; i++)
        host_stop(sim_node(s, others.ids[i]), END_POWER_LOSS);
    host_restart_later(sim_node(s, first), 0);
    sim_step(s, s->now + ALONE);
    for (unsigned i = 0; i < others.n; i++)
        host_restart_later(sim_node(s, others.ids[i]), 0);
}

int main(void)
{
    const char *given = g_getenv("RAFTFS_SEED"), *log = g_getenv("RAFTFS_SIM_LOG");
    uint64_t seed = given ? g_ascii_strtoull(given, NULL, 10) : draw_seed(32);
    g_autofree char *replay =
        g_strdup_printf("RAFTFS_SEED=%" G_GUINT64_FORMAT " tests/sim/last_replica", seed);
    trace_catch_signals();
    struct sim *s = sim_create(&(struct sim_options){.seed = seed,
                                                     .verbose = log && strcmp(log, "0") != 0,
                                                     .profile = &healing,
                                                     .replay = replay});
    s->options.profile = NULL; /* or the arranger would leave the group to us */
    arranger_init(s);
    fault_heal(s); /* no faults but ours */
    sim_step(s, SEC(10));
    arranger_last(s);
    await_idle(s);
    play(s);
    clients_audit(s);
    await_idle(s);
    sim_settle(s);
    sim_judge(s);
    printf("seed %" G_GUINT64_FORMAT ": the last replica was kept\n", seed);
    sim_destroy(s);
    return 0;
}
