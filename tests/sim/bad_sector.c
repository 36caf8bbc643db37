/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A sector of a side file goes bad, which damages both a page of the store and an entry of the log.
 * The node is killed before it can repair the page. If the entry was flushed, the node starts as usual.
 * If the log still needs it, the replica starts as a suspect. In the end all replicas have the same bytes.
 *
 *     bad_sector     a fresh seed; RAFTFS_SEED=n replays, RAFTFS_SIM_LOG=1 prints everything
 */
#include <stdio.h>
#include "cluster/node/impl.h"
#include "cluster/node/replica/group.h"
#include "cluster/store/wal/wal_private.h"
#include "tests/lib/draw.h"
#include "tests/lib/page_damage.h"
#include "tests/sim/client.h"
#include "tests/sim/side_files.h"

#define PATIENCE SEC(300)

struct script {
    const char *fact;
    bool is_needed, is_unreadable;
};

static const struct script scripts[] = {
    {.fact = "a flipped bit in a flushed entry makes no replica suspect"},
    {.fact = "an unreadable sector in a flushed entry makes no replica suspect",
     .is_unreadable = true},
    {.fact = "a flipped bit in a needed entry is repaired by the other members", .is_needed = true},
};

static const struct profile large_values = {
    .nodes = 3,
    .clients = 2,
    .ops_per_client = 400,
    .window = 1,
    .think = MS(100),
    .big_values = KIB(48),
    .write_once_bytes = KIB(16),
    .page_damage_pause = PATIENCE, /* the checks expect bad pages */
    .flush_log_bytes = KIB(512),
    .segment_bytes = KIB(128),
    .net_delay = MS(2),
    .net_jitter = MS(1),
    .sync_time = MS(2),
};

/* Whether the log needs all entries of the file. The newest file does not count, because damage to
 * the last batch would pass for a torn write. */
static bool is_all_needed(const struct wal *w, const struct side_file *f)
{
    const struct side_file *newest = w->sides.used.tail->data;
    return w->syncs == 0 && newest->first > f->last &&
           f->first > states_find(&w->written, f->gid)->start_index;
}

/* Draws a page, and damages it if it is of the script's kind. */
static bool try_to_damage(struct sim_node *sn, const struct script *script)
{
    struct arena CLEANUP(arena_finish) a = {0};
    struct store *real = state_real(sn, 0);
    const char *dir = node_group(sn->node, 0)->dir;
    struct page_damage d;
    struct bytes value;
    if (!real || !page_damage_draw(real, &sn->sim->rng, &a, &d))
        return false;
    const struct store_file *inode = page_damage_inode(sn->mem, dir, real, d);
    const struct side_file *f = side_files_find(sn, inode);
    if (!f || (script->is_needed ? !is_all_needed(sn->node->wal, f)
                                 : side_files_start_may_need(sn, inode)))
        return false;
    d.is_unreadable = script->is_unreadable;
    ASSERT(page_damage_plant(sn->mem, dir, real, d));
    CHECK(sn->sim, store_is_value_damage(real->ops->get(real, NULL, d.key, &a, &value)),
          "the store does not see the bad sector");
    return true;
}

static void await_idle(struct sim *s)
{
    for (uint64_t end = s->now + PATIENCE; !clients_idle(s); sim_step(s, s->now + MS(100)))
        CHECK(s, s->now < end, "the clients do not finish");
}

static void play(struct sim *s, const struct script *script)
{
    struct sim_node *sn = &s->nodes[rng_below(&s->rng, s->n)];
    /* A start does not read every flushed entry, so it may take several attempts. */
    while (s->counters.bad_pages_in_logs == 0) {
        CHECK(s, s->now < PATIENCE, "no start has read a bad sector");
        sim_step(s, s->now + MS(10));
        if (!sn->node || !try_to_damage(sn, script))
            continue;
        host_stop(sn, END_KILLED);
        sn->damaged = script->is_needed;
        host_start(sn);
    }
    CHECK(s, (s->counters.suspects > 0) == script->is_needed, "it is false that %s", script->fact);
    clients_last_ops(s);
    await_idle(s);
    clients_audit(s);
    await_idle(s);
    sim_settle(s);
    pages_last(s);
    CHECK(s, !sn->damaged, "node %u is still suspect", sn->id);
    sim_judge(s);
    pages_end(s);
}

int main(void)
{
    const char *given = g_getenv("RAFTFS_SEED"), *log = g_getenv("RAFTFS_SIM_LOG");
    const uint64_t seed = given ? g_ascii_strtoull(given, NULL, 10) : draw_seed(32);
    g_autofree char *replay =
        g_strdup_printf("RAFTFS_SEED=%" G_GUINT64_FORMAT " tests/sim/bad_sector", seed);
    trace_catch_signals();
    for (size_t i = 0; i < ARRAY_LEN(scripts); i++) {
        struct sim *s = sim_create(&(struct sim_options){.seed = seed,
                                                         .verbose = log && strcmp(log, "0") != 0,
                                                         .profile = &large_values,
                                                         .replay = replay});
        fault_heal(s); /* no faults but ours */
        play(s, &scripts[i]);
        printf("seed %" G_GUINT64_FORMAT ": %s\n", seed, scripts[i].fact);
        sim_destroy(s);
    }
    return 0;
}
