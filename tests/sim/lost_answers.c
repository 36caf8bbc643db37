/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Clients are cut off in the middle of their writes until their sessions have timed out, while shards move
 * and nodes lose power. Then they ask what became of each write. The histories take those answers as
 * final, so a wrong one makes them not linearizable. Drawn runs hardly ever lose an answer for so long.
 *
 *     lost_answers     a fresh seed; RAFTFS_SEED=n replays, RAFTFS_SIM_LOG=1 prints everything
 */
#include <stdio.h>
#include "tests/lib/draw.h"
#include "tests/sim/client.h"

#define ROUNDS   6
#define OUTAGE   SEC(45)
#define PATIENCE SEC(120)

static const struct profile outages = {
    .nodes = 3,
    .groups = 3,
    .arrange_pause = SEC(3),
    .clients = 6,
    .ops_per_client = 5,
    .window = 4,
    .think = MS(2),
    .drift_ppm = 5000,
    .flush_log_bytes = KIB(8),
    .segment_bytes = KIB(64),
    .net_delay = MS(2),
    .net_jitter = MS(1),
    .sync_time = MS(2),
};

static void await(struct sim *s, bool (*idle)(struct sim *))
{
    for (const uint64_t end = s->now + PATIENCE; !idle(s); sim_step(s, s->now + MS(100)))
        CHECK(s, s->now < end, "the clients do not finish");
}

static bool moves_are_over(struct sim *s)
{
    return arranger_idle(s);
}

static void play_round(struct sim *s)
{
    struct sim_node *victim = sim_node(s, 1 + (unsigned)rng_below(&s->rng, s->n));

    for (guint i = 0; i < s->clients->len; i++) {
        struct sim_client *k = s->clients->pdata[i];
        k->asks_outcomes = true;
        k->ops_left = 30;
        sim_step(s, s->now + MS(20) + rng_below(&s->rng, MS(60)));
        client_cut_off(k, OUTAGE);
    }
    sim_step(s, s->now + rng_below(&s->rng, OUTAGE));
    host_stop(victim, END_POWER_LOSS);
    host_restart_later(victim, 0);
    await(s, clients_idle);
}

static void check_coverage(struct sim *s)
{
    unsigned found = 0, not_executed = 0;

    for (guint i = 0; i < s->clients->len; i++) {
        const struct sim_client *k = s->clients->pdata[i];
        found += k->results_found;
        not_executed += k->not_executed;
    }
    printf("seed %" G_GUINT64_FORMAT ": %u writes had a result, and %u were not executed\n",
           s->options.seed, found, not_executed);
    CHECK(s, found > 0 && not_executed > 0, "one of the outcomes never happened");
}

int main(void)
{
    const char *given = g_getenv("RAFTFS_SEED"), *log = g_getenv("RAFTFS_SIM_LOG");
    const uint64_t seed = given ? g_ascii_strtoull(given, NULL, 10) : draw_seed(32);
    g_autofree char *replay =
        g_strdup_printf("RAFTFS_SEED=%" G_GUINT64_FORMAT " tests/sim/lost_answers", seed);

    trace_catch_signals();
    struct sim *s = sim_create(&(struct sim_options){.seed = seed,
                                                     .verbose = log && strcmp(log, "0") != 0,
                                                     .profile = &outages,
                                                     .replay = replay});
    s->options.profile = NULL; /* or the arranger would leave the groups to us */
    arranger_init(s);
    fault_heal(s); /* no faults but ours */
    sim_step(s, SEC(20));
    for (unsigned i = 0; i < ROUNDS; i++)
        play_round(s);
    arranger_last(s);
    await(s, moves_are_over);
    clients_audit(s);
    await(s, clients_idle);
    sim_settle(s);
    sim_judge(s);
    check_coverage(s);
    sim_destroy(s);
    return 0;
}
