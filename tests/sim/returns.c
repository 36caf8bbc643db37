/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Nodes return when the log no longer reaches them, to disks with or without room for a second state.
 * After each step that the receiver logs, in a run of its own, it crashes, or the leader does, or all
 * do. In the end all serve the same history, and none has been a suspect.
 *
 *     returns [N]    N fresh seeds, or 1; RAFTFS_SEED=n replays, RAFTFS_SIM_LOG=1 prints everything
 */
#include <stdio.h>
#include "cluster/node/replica/group.h"
#include "cluster/node/replica/table.h"
#include "tests/lib/draw.h"
#include "tests/sim/bulk.h"

#define PATIENCE SEC(300)
#define STEPS    12
#define VALUE    KIB(32)

struct script {
    const char *fact;
    unsigned nodes, groups;
    unsigned away; /* the first so many nodes */
    bool is_cramped;
};

static const struct script scripts[] = {
    {"a node keeps its pages", 3, 0, 1, false},
    {"a node removes its store of group 0", 3, 0, 1, true},
    {"a node removes stores of several groups", 3, 2, 1, true},
    {"two of five nodes remove their stores", 5, 0, 2, true},
};

static const struct profile short_log = {
    .arrange_pause = SEC(3),
    .clients = 2,
    .ops_per_client = 150,
    .window = 1,
    .think = MS(100),
    .flush_log_bytes = KIB(4),
    .segment_bytes = KIB(128),
    .keep_bytes = 1,
    .keep_entries = 1,
    .net_delay = MS(2),
    .net_jitter = MS(1),
    .sync_time = MS(2),
};

static bool has_returned(struct sim *s, const struct sim_node *sn)
{
    for (uint32_t gid = 0; sn->node && gid < SIM_GROUPS; gid++) {
        const struct group *g = node_group(sn->node, gid);
        const unsigned leader = g ? host_leader_of(s, gid) : 0;
        if (g && (!leader || group_is_paused(g) ||
                  g->applied < node_group(sim_node(s, leader)->node, gid)->applied))
            return false;
    }
    return sn->node != NULL;
}

static void crash(struct sim_node *sn)
{
    struct rng *r = &sn->sim->rng;
    if (!sn->node)
        return;
    host_stop(sn, rng_below(r, 2) ? END_KILLED : END_POWER_LOSS);
    host_restart_later(sn, rng_below(r, SEC(3)));
}

static void crash_some(struct sim *s)
{
    const unsigned leader = host_leader(s), victims = (unsigned)rng_below(&s->rng, 4);
    for (unsigned id = 1; id <= s->n; id++)
        if (victims == 0 || id == (victims == 1 ? leader : 1))
            crash(sim_node(s, id));
}

static void write_values(struct sim *s, struct bulk_writer *writer, unsigned count)
{
    const uint64_t end = writer->written + count * VALUE;
    for (writer->window = 1; writer->written < end; sim_step(s, s->now + MS(1)))
        CHECK(s, s->now < PATIENCE, "the large values are not written");
    writer->window = 0;
}

static void play(struct sim *s, const struct script *script, unsigned step)
{
    struct sim_node *first = &s->nodes[0], *end = first + script->away;
    struct bulk_writer *writer = bulk_add(s, 0, VALUE);
    sim_step(s, SEC(3));
    /* A group that is created later has no store to remove, so a cramped disk would never have room for it. */
    for (uint32_t gid = 1; gid <= script->groups; gid++)
        for (; !node_group(first->node, gid); sim_step(s, s->now + MS(100)))
            CHECK(s, s->now < PATIENCE, "group %u is not created", gid);
    write_values(s, writer, 4);
    sim_step(s, s->now + SEC(5));
    for (struct sim_node *sn = first; sn < end; sn++)
        host_stop(sn, END_KILLED);
    write_values(s, writer, 1); /* replaces one of its two */
    sim_step(s, s->now + SEC(5));
    first->room.lines = 0;
    for (struct sim_node *sn = first; sn < end; sn++) {
        sn->room.cramped_until = script->is_cramped ? UINT64_MAX : 0;
        host_start(sn);
    }
    while (first->room.lines < step && !has_returned(s, first) && s->now < PATIENCE)
        sim_step(s, s->now + US(500));
    sim_step(s, s->now + rng_below(&s->rng, MS(3)));
    crash_some(s);
    for (struct sim_node *sn = first; sn < end; sn++) {
        for (; !has_returned(s, sn); sim_step(s, s->now + MS(100)))
            CHECK(s, s->now < PATIENCE, "it is false that %s", script->fact);
        sn->room.cramped_until = 0;
    }
}

static void await_idle(struct sim *s)
{
    for (uint64_t end = s->now + PATIENCE; !clients_idle(s) || !arranger_idle(s);) {
        CHECK(s, s->now < end, "the clients do not finish");
        sim_step(s, s->now + MS(100));
    }
}

static void run(const struct script *script, uint64_t seed, unsigned step, struct sim_counters *sum)
{
    const char *log = g_getenv("RAFTFS_SIM_LOG");
    g_autofree char *replay =
        g_strdup_printf("RAFTFS_SEED=%" G_GUINT64_FORMAT " tests/sim/returns", seed);
    struct profile profile = short_log;
    profile.nodes = script->nodes;
    profile.groups = script->groups;
    struct sim *s = sim_create(&(struct sim_options){.seed = seed * STEPS + step,
                                                     .verbose = log && strcmp(log, "0") != 0,
                                                     .profile = &profile,
                                                     .replay = replay});
    s->options.profile = NULL; /* or the arranger would leave the groups to us */
    arranger_init(s);
    fault_heal(s); /* no faults but ours */
    play(s, script, step);
    clients_last_ops(s);
    arranger_last(s);
    await_idle(s);
    clients_audit(s);
    await_idle(s);
    sim_settle(s);
    CHECK(s, s->counters.suspects == 0, "a replica became a suspect where %s", script->fact);
    CHECK(s, script->is_cramped || s->counters.stores_removed == 0, "a store was removed in vain");
    sim_judge(s);
    count_add(sum, &s->counters);
    sim_destroy(s);
}

int main(int argc, char **argv)
{
    const char *given = g_getenv("RAFTFS_SEED");
    const uint64_t first = given ? g_ascii_strtoull(given, NULL, 10) : draw_seed(32);
    const uint64_t count = argc > 1 ? g_ascii_strtoull(argv[1], NULL, 10) : 1;
    trace_catch_signals();
    for (const struct script *script = scripts; script < scripts + ARRAY_LEN(scripts); script++) {
        struct sim_counters sum = {0};
        for (uint64_t seed = first; seed < first + count; seed++)
            for (unsigned step = 1; step <= STEPS; step++)
                run(script, seed, step, &sum);
        const uint64_t times = script->is_cramped ? sum.stores_removed : sum.adoptions;
        printf("seed %" G_GUINT64_FORMAT ": %s, %" G_GUINT64_FORMAT " times\n", first, script->fact,
               times);
        if (times == 0)
            return 1;
    }
    return 0;
}
