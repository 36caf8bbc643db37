/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A cluster grows from three nodes to NODES_MAX while clients work and nodes and links fail. All checks
 * of the simulator watch it.
 *
 *     large            a fresh seed; RAFTFS_SEED=n replays, RAFTFS_SIM_LOG=1 prints everything
 */
#include <stdio.h>
#include "tests/lib/draw.h"
#include "tests/sim/sim.h"

static const struct profile growing = {
    .nodes = 3,
    .grow_to = NODES_MAX,
    .operators = 1,
    .operator_pause = SEC(1),
    .clients = 3,
    .ops_per_client = 300,
    .window = 4,
    .think = MS(200),
    .drift_ppm = 5000,
    .flush_log_bytes = KIB(16),
    .segment_bytes = KIB(64),
    .keep_bytes = KIB(16), /* so that new nodes get snapshots */
    .keep_entries = 64,
    .rows_held = 1,
    .net_delay = US(500),
    .net_jitter = US(500),
    .sync_time = US(300),
    .fault_time = SEC(60),
    .fault_pause = SEC(3),
    .weight = {[FAULT_KILL] = 1,
               [FAULT_POWER] = 1,
               [FAULT_ISOLATE] = 1,
               [FAULT_SPLIT] = 1,
               [FAULT_BREAK] = 1,
               [FAULT_PAUSE] = 1,
               [FAULT_LEAVE] = 1},
};

int main(int argc, char **argv)
{
    const char *given = g_getenv("RAFTFS_SEED"), *log = g_getenv("RAFTFS_SIM_LOG");
    uint64_t seed = given ? g_ascii_strtoull(given, NULL, 10) : draw_seed(40), hash;
    g_autofree char *replay =
        g_strdup_printf("RAFTFS_SEED=%" G_GUINT64_FORMAT " tests/sim/large", seed);
    const struct sim_options o = {
        .seed = seed,
        .verbose = log && strcmp(log, "0") != 0,
        .profile = &growing,
        .replay = replay,
    };
    struct sim_counters counters = {0};
    trace_catch_signals();
    sim_run(&o, &hash, &counters);
    printf("seed %" G_GUINT64_FORMAT ": %d nodes agree after %" G_GUINT64_FORMAT " elections\n",
           seed, NODES_MAX, counters.elections);
    return 0;
}
