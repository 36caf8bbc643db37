/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Links to a starved node, and failures that follow its starvation. All times are virtual.
 *
 *     overload [N]     all scripts, or the N-th; RAFTFS_SEED=n replays, RAFTFS_SIM_LOG=1 prints everything
 */
#include <stdio.h>
#include "cluster/node/link/conn.h"
#include "cluster/node/link/peer.h"
#include "tests/lib/draw.h"
#include "tests/sim/sim.h"

#define SEEDS 4

static void pass(struct sim *s, uint64_t time)
{
    sim_step(s, s->now + time);
}

static struct peer *peer_of(struct sim *s, unsigned a, unsigned b)
{
    return peer_find(sim_node(s, a)->node, b);
}

/* The token of a's link to the present process of b, or 0. */
static uint64_t link_of(struct sim *s, unsigned a, unsigned b)
{
    const struct node *other = sim_node(s, b)->node;
    const struct peer *p = sim_node(s, a)->node ? peer_of(s, a, b) : NULL;
    return other && p && p->link && p->started == other->started_wall_ns ? p->link->token : 0;
}

static void await_link(struct sim *s, uint64_t limit, const char *after)
{
    uint64_t began = s->now;
    for (; !link_of(s, 1, 3) || !link_of(s, 3, 1); pass(s, MS(10)))
        CHECK(s, s->now < began + limit, "no link after %s", after);
    printf("linked %u ms after %s\n", (unsigned)((s->now - began) / MS(1)), after);
}

/* n1 dials n3 in vain for so long. n3 runs again a moment later. */
static void starve(struct sim *s, uint64_t time)
{
    host_pause(sim_node(s, 3), time + MS(10));
    net_break_between(s, 1, 3);
    pass(s, time);
}

/* --- overload --------------------------------------------------------------------------------- */

static void a_starved_node_is_dialed_ever_more_rarely(struct sim *s)
{
    unsigned before = s->conns->len;
    starve(s, SEC(60));
    unsigned dials = (s->conns->len - before) / 2;
    printf("%u dials in a minute\n", dials);
    CHECK(s, dials <= 10, "%u dials", dials);
    await_link(s, MS(500), "starvation");
}

/* n3 finds the hellos of several dials, in any order. */
static void an_abandoned_dial_replaces_no_link(struct sim *s)
{
    starve(s, SEC(14));
    const struct conn *last = peer_of(s, 1, 3)->dialing;
    uint64_t token = last ? last->token : 0;
    pass(s, SEC(1));
    CHECK(s, token && link_of(s, 1, 3) == token, "the last dial has not become the link");
}

static void one_of_two_dials_that_cross_stays(struct sim *s)
{
    unsigned before = s->conns->len;
    for (unsigned id = 1; id <= 3; id += 2) {
        struct peer *p = peer_of(s, id, 4 - id);
        p->dialing = conn_dial(sim_node(s, id)->node, p, HELLO_MAIN);
    }
    pass(s, SEC(1));
    CHECK(s, link_of(s, 1, 3) && s->conns->len == before + 4, "a third dial was needed");
}

/* --- failures --------------------------------------------------------------------------------- */

static void a_starved_node_that_is_killed_is_linked_at_once(struct sim *s)
{
    starve(s, SEC(24) + rng_below(&s->rng, SEC(3)));
    host_stop(sim_node(s, 3), END_KILLED);
    host_restart_later(sim_node(s, 3), MS(100));
    await_link(s, SEC(1), "a kill");
}

static void a_half_open_dial_does_not_keep_its_long_deadline(struct sim *s)
{
    starve(s, SEC(24) + rng_below(&s->rng, SEC(3)));
    host_stop(sim_node(s, 3), END_POWER_LOSS);
    host_restart_later(sim_node(s, 3), MS(100));
    await_link(s, SEC(2), "a power loss");
}

static void a_restarted_node_replaces_its_half_open_link(struct sim *s)
{
    host_stop(sim_node(s, 1), END_POWER_LOSS);
    host_restart_later(sim_node(s, 1), SEC(1));
    await_link(s, SEC(2), "the dialer's power loss");
}

static void a_cut_link_to_a_starved_node_is_bridged(struct sim *s)
{
    starve(s, SEC(24) + rng_below(&s->rng, SEC(3)));
    net_block(s, 1, 3, true);
    net_block(s, 3, 1, true);
    await_link(s, SEC(3), "a cut");
}

static void run(uint64_t seed, void (*play)(struct sim *s))
{
    const char *log = g_getenv("RAFTFS_SIM_LOG");
    g_autofree char *replay =
        g_strdup_printf("RAFTFS_SEED=%" G_GUINT64_FORMAT " tests/sim/overload", seed);
    const struct profile profile = {
        .nodes = 3,
        .flush_log_bytes = KIB(64),
        .segment_bytes = KIB(64),
        .net_delay = MS(1),
        .net_jitter = MS(1),
        .sync_time = MS(1),
    };
    struct sim *s = sim_create(&(struct sim_options){.seed = seed,
                                                     .verbose = log && strcmp(log, "0") != 0,
                                                     .profile = &profile,
                                                     .replay = replay});
    s->quiet = true;
    pass(s, SEC(8) + rng_below(&s->rng, SEC(5)));
    play(s);
    sim_destroy(s);
}

int main(int argc, char **argv)
{
    static void (*const scripts[])(struct sim *s) = {
        a_starved_node_is_dialed_ever_more_rarely,
        an_abandoned_dial_replaces_no_link,
        one_of_two_dials_that_cross_stays,
        a_starved_node_that_is_killed_is_linked_at_once,
        a_half_open_dial_does_not_keep_its_long_deadline,
        a_restarted_node_replaces_its_half_open_link,
        a_cut_link_to_a_starved_node_is_bridged,
    };
    const char *given = g_getenv("RAFTFS_SEED");
    trace_catch_signals();
    for (unsigned i = 0; i < (given ? 1 : SEEDS); i++) {
        uint64_t seed = given ? g_ascii_strtoull(given, NULL, 10) : draw_seed(32);
        for (size_t k = 0; k < ARRAY_LEN(scripts); k++)
            if (argc < 2 || g_ascii_strtoull(argv[1], NULL, 10) == k + 1)
                run(seed, scripts[k]);
        printf("seed %" G_GUINT64_FORMAT ": ok\n", seed);
    }
    return 0;
}
