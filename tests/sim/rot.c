/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Rot: a replica's store goes bad behind its node's back, and the scrub must find and repair it,
 * and never condemn another one.
 *
 * A row is missing, or a table file fails its checksums. Only the scrub's reads see that: clients,
 * snapshots and moving shards would carry a real change elsewhere, and no history could be judged.
 * One store at a time has rot, until it is replaced.
 */
#include <stdio.h>
#include "cluster/base/proto/scrub.h"
#include "cluster/kv/layout.h"
#include "cluster/node/member/membership.h"
#include "cluster/node/scrub/pass.h"
#include "tests/sim/sim.h"

#define PASS_WITHIN SEC(900) /* in peace, at 8 KiB/s, with a repair and the second look */

static struct sim_node *rotten_node(struct sim *s)
{
    for (unsigned i = 0; i < s->n; i++)
        if (s->nodes[i].rot.present)
            return &s->nodes[i];
    return NULL;
}

/* --- planting --------------------------------------------------------------------------------- */

static bool has_rows(struct store *real, unsigned shard)
{
    uint8_t bounds[4];
    put_be16(bounds, (uint16_t)shard);
    put_be16(bounds + 2, (uint16_t)(shard + 1));
    return real->ops->approximate_range(real, bytes_of(bounds, 2), bytes_of(bounds + 2, 2)) > 0;
}

static unsigned draw_unit(struct sim_node *sn, const struct group *g)
{
    struct rng *r = &sn->sim->rot_rng;
    unsigned unit = rng_below(r, 2) ? SCRUB_UNIT_OWN : SCRUB_UNIT_TABLES, seen = 1;
    for (unsigned shard = 0; shard < sn->sim->shards; shard++)
        if (shard_served(kv_shard(g->kv, shard)) && has_rows(state_real(sn, g->gid), shard) &&
            rng_below(r, ++seen) == 0)
            unit = shard;
    return unit;
}

static void plant_run(struct sim *s, struct event *e)
{
    struct sim_node *sn = &s->nodes[rng_below(&s->rot_rng, s->n)];
    uint32_t gid = (uint32_t)rng_below(&s->rot_rng, s->profile.groups + 1);
    if (s->quiet)
        return;
    sim_post(s, EVENT_NEW(struct event, plant_run), sim_spread(&s->rot_rng, SEC(1)));
    const struct group *g = sn->node && !sn->stopped ? node_group(sn->node, gid) : NULL;
    if (!g || !g->store || g->applied == 0 || rotten_node(s) || sn->wiped ||
        !lost_allows(s, sn->id))
        return;
    sn->rot = (struct rot){.present = true, .gid = gid, .unit = draw_unit(sn, g)};
    sn->had_rot[gid] = true;
    s->counters.rot++;
    trace_line(s, "FAULT n%u: group %u has rot in unit %u", sn->id, gid, sn->rot.unit);
}

void rot_init(struct sim *s)
{
    rng_seed(&s->rot_rng, s->options.seed ^ SIM_SEED_SCRUB);
    if (s->profile.scrub)
        sim_post(s, EVENT_NEW(struct event, plant_run), SEC(1));
}

/* --- the store -------------------------------------------------------------------------------- */

/* Only the scrub reads a view from a shard's bare number on. */
bool rot_hides_row(const struct sim_node *sn, uint32_t gid, struct bytes lo)
{
    unsigned shard = sn->rot.unit == SCRUB_UNIT_OWN ? GROUP_SHARD : sn->rot.unit;
    return sn->rot.present && sn->rot.gid == gid && lo.n == 2 && get_be16(lo.p) == shard;
}

bool rot_in_tables(const struct sim_node *sn, uint32_t gid)
{
    return sn->rot.present && sn->rot.gid == gid && sn->rot.unit == SCRUB_UNIT_TABLES;
}

void rot_store_gone(struct sim_node *sn, const char *dir)
{
    char own[32];
    g_snprintf(own, sizeof(own), "/d/groups/%u", sn->rot.gid);
    if (strcmp(dir, own) == 0)
        sn->rot.present = false;
}

/* --- what the scrub does ---------------------------------------------------------------------- */

/* Notes the shards that are empty here as read, in the name of a group that does not exist. A pass
 * over all of them would outlast the faults. */
static void call_skip(struct sim_node *sn, void *arg)
{
    struct arena CLEANUP(arena_finish) a = {0};
    struct enc CLEANUP(enc_finish) value = {0};
    struct enc CLEANUP(enc_finish) e = {0};
    struct scrub_summary summary;
    uint8_t done[SCRUB_DONE_BYTES] = {0};
    scrub_summary_of(sn->node, &a, &summary);
    for (unsigned shard = 0; shard < sn->sim->shards; shard++) {
        bool empty = true;
        for (uint32_t gid = 0; gid < SIM_GROUPS; gid++)
            empty &= !state_real(sn, gid) || !has_rows(state_real(sn, gid), shard);
        scrub_set_done(done, shard, empty);
    }
    enc_scrub_progress(&value, &(struct msg_scrub_progress){.pass = summary.state.pass,
                                                            .done = bytes_of(done, sizeof(done))});
    enc_record_set(&e, &(struct msg_record_set){bytes_str(SCRUB_GROUP_PREFIX "99"), RECORD_ANY,
                                                enc_view(&value)});
    if (summary.state.running && group_is_leader(node_group(sn->node, 0)))
        (void)group_propose(node_group(sn->node, 0), KV_CMD_RECORD, enc_view(&e), NULL);
}

static void skip_run(struct sim *s, struct event *e)
{
    if (!s->quiet)
        host_enter(e->node, call_skip, NULL);
}

static void crash_run(struct sim *s, struct event *e)
{
    struct sim_node *sn = e->node;
    trace_line(s, "FAULT n%u crashes during a repair", sn->id);
    s->counters.crashes_rebuild++;
    host_stop(sn, rng_below(&s->rot_rng, 2) ? END_POWER_LOSS : END_KILLED);
    host_restart_later(sn, rng_below(&s->rot_rng, SEC(2)));
}

/* Other faults seldom hit this moment. Once a run, as the scrub gives up after a few orders. */
static void maybe_crash(struct sim_node *sn)
{
    struct sim *s = sn->sim;
    if (s->counters.crashes_rebuild == 0 && rng_below(&s->rot_rng, 3) == 0)
        sim_post_node(sn, EVENT_NEW(struct event, crash_run),
                      sim_spread(&s->rot_rng, rng_below(&s->rot_rng, 2) ? US(200) : MS(100)));
}

void rot_logged(struct sim_node *sn, const char *text)
{
    struct sim *s = sn->sim;
    unsigned gid, node;
    s->counters.scrubs += strstr(text, "scrub-end ") != NULL;
    s->counters.scrub_hand_overs += strstr(text, "the scrub found this replica damaged") != NULL;
    if (sscanf(text, "scrub-damaged gid=%u node=%u", &gid, &node) == 2 && node != 0)
        CHECK(s, sim_node(s, node)->had_rot[gid] || sim_node(s, node)->tables.ever >> gid & 1,
              "the scrub blames node %u in group %u", node, gid);
    if (g_str_has_prefix(text, "scrub-start "))
        sim_post_node(sn, EVENT_NEW(struct event, skip_run), MS(50));
    if (g_str_has_prefix(text, "scrub-repair gid="))
        maybe_crash(sn);
    if (sscanf(text, "discard gid=%u:", &gid) != 1)
        return;
    CHECK(s, sn->rot.present && sn->rot.gid == gid, "node %u discards a good replica of group %u",
          sn->id, gid);
    s->counters.rebuilds++;
    s->counters.rebuilds_in_faults += !s->quiet;
    maybe_crash(sn);
}

/* --- the end ---------------------------------------------------------------------------------- */

/* Empty while group 0 has no leader. The issues are left out. */
static struct msg_scrub_state state_now(struct sim *s)
{
    struct arena CLEANUP(arena_finish) a = {0};
    struct scrub_summary summary = {0};
    if (host_leader(s) != 0)
        scrub_summary_of(sim_node(s, host_leader(s))->node, &a, &summary);
    summary.state.n_issues = 0;
    return summary.state;
}

/* Until a pass from `from_pass` on is running, or has ended. */
static void await(struct sim *s, bool running, uint64_t from_pass)
{
    const uint64_t deadline = s->now + PASS_WITHIN;
    struct msg_scrub_state st;
    while ((st = state_now(s)).since == 0 || st.running != running || st.pass < from_pass) {
        CHECK(s, s->now < deadline, "a scrub does not %s in peace", running ? "begin" : "end");
        sim_step(s, s->now + MS(20));
    }
}

static void set_period(struct sim *s, uint64_t seconds)
{
    s->scrub_period_s = seconds;
    for (unsigned i = 0; i < s->n; i++)
        if (s->nodes[i].node)
            s->nodes[i].node->config.scrub_period_s = seconds;
}

/* The scrub reads it, and may repair it. */
static bool is_repairable(struct sim *s, struct sim_node *sn)
{
    struct group *g = sn->node ? node_group(sn->node, sn->rot.gid) : NULL;
    if (!g || !check_is_replica(s, sn) || !scrub_includes(sn->node, g->gid) ||
        (g->gid > 0 && !check_owner_is_replica(s, g->gid, sn)))
        return false;
    return raft_get_conf(g->raft)->n_voters >= 3 &&
           (sn->rot.unit >= SCRUB_UNIT_OWN || (shard_served(kv_shard(g->kv, sn->rot.unit)) &&
                                               has_rows(state_real(sn, g->gid), sn->rot.unit)));
}

void rot_last(struct sim *s)
{
    if (!s->profile.scrub)
        return;
    await(s, true, 0);
    set_period(s, 0);
    sim_step(s, s->now + SEC(1)); /* the next pass may have been proposed */
    await(s, false, 0);
    if (!rotten_node(s))
        return;
    const uint64_t before = state_now(s).pass;
    set_period(s, 1);
    await(s, true, before + 1);
    set_period(s, 0);
    await(s, false, before + 1);
    struct sim_node *sn = rotten_node(s);
    CHECK(s, !sn || !is_repairable(s, sn), "a whole scrub in peace has left the rot of node %u",
          sn ? sn->id : 0);
}
