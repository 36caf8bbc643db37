/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Disks give read errors, for a while or for good, on one node or on all, while clients work and nodes
 * restart. No byte is damaged. So no replica may become a suspect or forget a promise, and in the end
 * all serve the same history.
 *
 *     read_errors [N]    N fresh seeds, or 2; RAFTFS_SEED=n replays, RAFTFS_SIM_LOG=1 prints everything
 */
#include <stdio.h>
#include "cluster/node/replica/group.h"
#include "cluster/node/replica/table.h"
#include "tests/lib/draw.h"
#include "tests/sim/client.h"
#include "tests/sim/disk.h"

#define PATIENCE SEC(300)
#define ROUNDS   6 /* of bad sectors in logs */

enum victims { ONE, ALL_BUT_ONE, ALL };

struct script {
    const char *fact;
    enum victims victims;
    void (*play)(struct sim *s, unsigned victims); /* the first so many nodes */
    bool before_groups;                            /* it begins when only group 0 exists */
};

static const struct profile three_nodes = {
    .nodes = 3,
    .arrange_pause = SEC(3),
    .clients = 2,
    .ops_per_client = 400,
    .window = 2,
    .think = MS(200),
    .tables = true, /* a read may fail */
    .flush_log_bytes = KIB(4),
    .segment_bytes = KIB(128),
    .net_delay = MS(2),
    .net_jitter = MS(1),
    .sync_time = MS(2),
};

static void pass(struct sim *s, uint64_t at_most)
{
    sim_step(s, s->now + rng_below(&s->rng, at_most));
}

static void stop(struct sim_node *sn)
{
    host_stop(sn, rng_below(&sn->sim->rng, 2) ? END_KILLED : END_POWER_LOSS);
}

static bool is_sound(const struct sim_node *sn)
{
    for (uint32_t gid = 0; sn->node && gid < SIM_GROUPS; gid++) {
        const struct group *g = node_group(sn->node, gid);
        if (g && (group_is_damaged(g) || group_is_paused(g)))
            return false;
    }
    return sn->node != NULL;
}

static void await_sound(struct sim *s)
{
    const uint64_t end = s->now + PATIENCE;
    for (unsigned i = 0; i < s->n; i++)
        for (; !is_sound(&s->nodes[i]); sim_step(s, s->now + MS(100)))
            CHECK(s, s->now < end, "node %u does not recover", s->nodes[i].id);
}

/* --- the errors ------------------------------------------------------------------------------- */

static void draw_errors(struct sim_node *sn)
{
    static const unsigned log_one_in[] = {0, 0, 1, 2, 4}, rows_one_in[] = {0, 1, 10};
    struct rng *r = &sn->sim->rng;
    sn->opens_fail = rng_below(r, 4) > 0;
    sn->disk->fail_reads = log_one_in[rng_below(r, ARRAY_LEN(log_one_in))];
    sn->tables.one_in = rows_one_in[rng_below(r, ARRAY_LEN(rows_one_in))];
    sn->log_was_damaged = true;
    trace_line(sn->sim, "FAULT n%u: read errors in openings %d, the log 1/%u, rows 1/%u", sn->id,
               sn->opens_fail, sn->disk->fail_reads, sn->tables.one_in);
}

/* For long enough that halted replicas open their stores again. */
static void errors_pass(struct sim *s, unsigned victims)
{
    for (unsigned i = 0; i < victims; i++)
        draw_errors(&s->nodes[i]);
    for (const uint64_t end = s->now + rng_below(&s->rng, SEC(90)); s->now < end;
         pass(s, SEC(20))) {
        struct sim_node *sn = &s->nodes[rng_below(&s->rng, victims)];
        if (rng_below(&s->rng, 3) == 0)
            draw_errors(sn);
        stop(sn);
        host_restart_later(sn, rng_below(&s->rng, SEC(1)));
    }
    trace_line(s, "the read errors are over");
    for (unsigned i = 0; i < victims; i++) {
        s->nodes[i].opens_fail = false;
        s->nodes[i].disk->fail_reads = s->nodes[i].tables.one_in = 0;
    }
}

static void stores_never_open(struct sim *s, unsigned victims)
{
    for (unsigned i = 0; i < victims; i++) {
        stop(&s->nodes[i]);
        s->nodes[i].state_bad = true;
        host_restart_later(&s->nodes[i], 0);
    }
    /* The sound one may lag, and then only the others' stores have what was committed. */
    sim_step(s, s->now + SEC(20));
    for (unsigned i = 0; victims > 1 && i < victims; i++)
        s->nodes[i].state_bad = false;
}

static unsigned starts_with_bad_sector;

/* A node that refuses to start must have lost nothing when its sector can be read again. */
static void log_sectors_go_bad(struct sim *s, unsigned victims)
{
    for (unsigned round = 0; round < ROUNDS; round++) {
        for (struct sim_node *sn = s->nodes; sn < s->nodes + victims; sn++) {
            stop(sn);
            sn->log_was_damaged = true;
            damage_log_sector(sn);
            host_restart_later(sn, 0);
        }
        sim_step(s, s->now + SEC(1));
        for (struct sim_node *sn = s->nodes; sn < s->nodes + victims; sn++) {
            starts_with_bad_sector += sn->node && sn->disk->failed;
            if (!sn->node || rng_below(&s->rng, 2))
                sim_disk_mend_sectors(sn->disk);
        }
        pass(s, SEC(15));
    }
    for (unsigned i = 0; i < victims; i++)
        if (!s->nodes[i].node)
            sim_disk_mend_sectors(s->nodes[i].disk);
}

static const struct script scripts[] = {
    {"errors pass on one node", ONE, errors_pass},
    {"errors pass on all nodes", ALL, errors_pass},
    {"errors pass while groups are created", ALL, errors_pass, .before_groups = true},
    {"one store never opens", ONE, stores_never_open},
    {"all stores but one do not open", ALL_BUT_ONE, stores_never_open},
    {"one log has bad sectors", ONE, log_sectors_go_bad},
    {"all logs have bad sectors", ALL, log_sectors_go_bad},
};

/* --- a run ------------------------------------------------------------------------------------ */

static void await_idle(struct sim *s)
{
    for (uint64_t end = s->now + PATIENCE; !clients_idle(s) || !arranger_idle(s);) {
        CHECK(s, s->now < end, "the clients do not finish");
        sim_step(s, s->now + MS(100));
    }
}

static void run(const struct script *script, uint64_t seed)
{
    const char *log = g_getenv("RAFTFS_SIM_LOG");
    g_autofree char *replay =
        g_strdup_printf("RAFTFS_SEED=%" G_GUINT64_FORMAT " tests/sim/read_errors", seed);
    struct profile profile = three_nodes;
    profile.groups = script->before_groups ? 2 : seed % 2 * 2;
    struct sim *s = sim_create(&(struct sim_options){.seed = seed,
                                                     .verbose = log && strcmp(log, "0") != 0,
                                                     .profile = &profile,
                                                     .replay = replay});
    s->options.profile = NULL; /* or the arranger would leave the groups to us */
    arranger_init(s);
    fault_heal(s); /* no faults but ours */
    if (script->before_groups) {
        await_sound(s);
    } else {
        sim_step(s, SEC(5));
        pass(s, SEC(15));
    }
    s->tables_gid = (uint32_t)rng_below(&s->rng, profile.groups + 1);
    trace_line(s, "SCRIPT %s", script->fact);
    script->play(s, script->victims == ONE ? 1 : script->victims == ALL ? s->n : s->n - 1);
    await_sound(s);
    clients_last_ops(s);
    arranger_last(s);
    await_idle(s);
    clients_audit(s);
    await_idle(s);
    sim_settle(s);
    CHECK(s, s->counters.suspects == 0, "a replica became a suspect where %s", script->fact);
    sim_judge(s);
    sim_destroy(s);
}

int main(int argc, char **argv)
{
    const char *given = g_getenv("RAFTFS_SEED");
    const uint64_t first = given ? g_ascii_strtoull(given, NULL, 10) : draw_seed(32);
    const uint64_t count = argc > 1 ? g_ascii_strtoull(argv[1], NULL, 10) : given ? 1 : 2;
    trace_catch_signals();
    for (uint64_t seed = first; seed < first + count; seed++)
        for (size_t i = 0; i < ARRAY_LEN(scripts); i++)
            run(&scripts[i], seed);
    printf("%" G_GUINT64_FORMAT " seeds from %" G_GUINT64_FORMAT
           ": nothing was lost; %u starts did without a sector of the log\n",
           count, first, starts_with_bad_sector);
    return 0;
}
