/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Full links and slow disks, alone and with one fault at a time. Three nodes have default settings.
 * Beside the bulk writers, a small writer for each group measures how long a write is held.
 * All times are virtual.
 *
 *     full_links [PATTERN]   all scripts, or some; RAFTFS_SEED=n replays, RAFTFS_SIM_LOG=1 prints everything
 */
#include <stdio.h>
#include "cluster/node/link/peer.h"
#include "cluster/node/link/wire.h"
#include "tests/sim/load_script.h"

#define NODES       3
#define LARGE_BYTES KIB(256)
#define CROWD       12

/* How long a small write may be held. */
#define BY_LOAD     MS(1000)
#define BY_FOLLOWER MS(1000)
#define BY_FAILOVER MS(3000)

enum place { MIDDLE, LAST };

struct watch {
    raft_index sent[SIM_GROUPS][NODES + 1]; /* the last large entry whose data went to that node */
    unsigned chain[2];                      /* by place, of the latest relayed append */
    uint64_t relayed_at;
    unsigned entries_to_lose, questions_to_lose;

    /* Since begin_watch. */
    uint64_t began, terms;
    unsigned repeats; /* of large entries */
};

/* --- watching --------------------------------------------------------------------------------- */

static void on_message(struct sim_node *sn, unsigned to, const struct raft_wire *m)
{
    struct watch *w = sn->sim->user;
    if (m->flags & WIRE_RELAY_FROM) {
        w->chain[MIDDLE] = sn->id;
        w->chain[LAST] = to;
        w->relayed_at = sn->sim->now;
    }
    for (uint32_t i = 0; i < m->n_entries; i++) {
        raft_index *sent = &w->sent[m->gid][to];
        if (m->entries[i].data.n < LARGE_BYTES)
            continue;
        w->repeats += m->entries[i].index <= *sent;
        *sent = MAX(*sent, m->entries[i].index);
    }
}

static void begin_watch(struct sim *s)
{
    struct watch *w = s->user;
    w->began = s->now;
    w->terms = sum_of_terms(s);
    w->repeats = 0;
    reset_writers(s);
}

static void expect_held_at_most(struct sim *s, uint64_t limit)
{
    const uint64_t held = longest_hold(s);
    printf(" held %u ms;", (unsigned)(held / MS(1)));
    CHECK(s, held <= limit, "a small write was held for %u ms", (unsigned)(held / MS(1)));
}

static void expect_percent_of_rate(struct sim *s, unsigned least)
{
    const struct watch *w = s->user;
    uint64_t written = 0;
    for (unsigned i = 0; i < s->writers->len; i++) {
        CHECK(s, writer(s, i)->written > 0 || writer(s, i)->window == 0, "writer %u starves", i);
        written += writer(s, i)->written;
    }
    const unsigned percent = (unsigned)(SEC(written) / (s->now - w->began) * 100 / RATE);
    printf(" rate %u %%;", percent);
    CHECK(s, percent >= least, "the writers get %u %% of the rate", percent);
}

static void expect_no_election(struct sim *s)
{
    const struct watch *w = s->user;
    CHECK(s, sum_of_terms(s) == w->terms, "a term has ended");
}

static void expect_stable(struct sim *s, unsigned least_percent)
{
    const struct watch *w = s->user;
    expect_held_at_most(s, BY_LOAD);
    expect_percent_of_rate(s, least_percent);
    expect_no_election(s);
    CHECK(s, w->repeats == 0, "%u entries were sent to a node again", w->repeats);
}

static bool is_chained(const struct sim *s)
{
    const struct watch *w = s->user;
    return s->now - w->relayed_at < MS(200);
}

/* --- load ------------------------------------------------------------------------------------- */

/* Of those that are paused, one begins in each interval. */
static void start_writers(struct sim *s, unsigned window, uint64_t interval)
{
    await_sessions(s);
    begin_watch(s);
    for (unsigned i = 0; i < s->writers->len; i++) {
        if (writer(s, i)->window > 0)
            continue;
        writer(s, i)->window = window;
        pass(s, interval);
    }
}

static void one_writes(struct sim *s, unsigned machine)
{
    add_writer(s, 0, machine, LARGE_BYTES);
    start_writers(s, 16, 0);
}

static void a_crowd_writes(struct sim *s, uint64_t interval)
{
    for (unsigned i = 0; i < CROWD; i++)
        add_writer(s, i, i % (NODES + 1), LARGE_BYTES);
    start_writers(s, 3, interval);
}

/* Instead of the links. only: a node, or 0 for all. */
static void limit_disks(struct sim *s, unsigned only)
{
    for (unsigned id = 0; id <= NODES; id++)
        bandwidth_set(s, id, only ? 3 * RATE : FAST);
    for (unsigned id = 1; id <= NODES; id++)
        sim_node(s, id)->disk->rate = !only || id == only ? RATE : 0;
}

/* --- without faults --------------------------------------------------------------------------- */

static void run_one(struct sim *s, unsigned machine, unsigned least_percent)
{
    one_writes(s, machine);
    pass(s, SEC(5)); /* at first, the nodes' tests of their links take up to half a second of it */
    expect_stable(s, least_percent);
}

static void run_crowd(struct sim *s, unsigned least_percent)
{
    a_crowd_writes(s, 0);
    pass(s, SEC(4));
    expect_stable(s, least_percent);
}

static void one_writer_fills_its_link(struct sim *s)
{
    run_one(s, 0, 80);
}

static void a_writer_on_the_leader_fills_its_link(struct sim *s)
{
    run_one(s, host_leader(s), 80);
}

static void a_writer_on_a_follower_fills_its_link(struct sim *s)
{
    run_one(s, a_follower(s), 80);
}

static void a_crowd_on_full_links_upsets_nothing(struct sim *s)
{
    run_crowd(s, 70);
}

/* The first ones get chains, which then compete for the links. */
static void a_crowd_that_gathers_slowly_upsets_nothing(struct sim *s)
{
    a_crowd_writes(s, MS(300));
    pass(s, SEC(3));
    expect_stable(s, 70);
}

static void a_crowd_in_one_group_takes_turns(struct sim *s)
{
    run_crowd(s, 35);
}

static void one_writer_on_slow_disks_upsets_nothing(struct sim *s)
{
    limit_disks(s, 0);
    run_one(s, 0, 70);
}

static void a_crowd_on_slow_disks_upsets_nothing(struct sim *s)
{
    limit_disks(s, 0);
    run_crowd(s, 70);
}

/* It may lose the two groups that it leads at most, as slow_parts.c expects. */
static void run_with_a_slow_disk(struct sim *s, unsigned id)
{
    const struct watch *w = s->user;
    limit_disks(s, id);
    pass(s, SEC(4));
    expect_held_at_most(s, BY_LOAD);
    expect_percent_of_rate(s, 70);
    CHECK(s, sum_of_terms(s) <= w->terms + 2, "more than two terms have ended");
}

static void a_leader_with_the_only_slow_disk_holds_no_write(struct sim *s)
{
    one_writes(s, 0);
    run_with_a_slow_disk(s, host_leader_of(s, 1));
}

static void a_follower_with_the_only_slow_disk_holds_no_write(struct sim *s)
{
    one_writes(s, 0);
    run_with_a_slow_disk(s, host_leader_of(s, 2));
}

static void one_slow_disk_in_a_crowd_holds_no_write(struct sim *s)
{
    a_crowd_writes(s, 0);
    run_with_a_slow_disk(s, host_leader_of(s, 1));
}

/* --- latency ---------------------------------------------------------------------------------- */

/* No window may take the longer round trip for a queue of its own. */
static void a_writer_regains_its_rate_after_the_followers_have_moved_away(struct sim *s)
{
    one_writes(s, 0);
    pass(s, SEC(1));
    for (unsigned id = 1; id <= NODES; id++)
        sim_node(s, id)->distance = id == host_leader(s) ? 0 : MS(170);
    pass(s, SEC(24));
    begin_watch(s);
    pass(s, SEC(8)); /* the end of a chain costs up to three of them */
    expect_percent_of_rate(s, 40);
}

/* The writer's machine would else come last. */
static void a_distant_follower_is_never_in_the_middle(struct sim *s)
{
    const struct watch *w = s->user;
    const unsigned near = a_follower(s), far = 1 + 2 + 3 - near - host_leader(s);
    sim_node(s, far)->distance = MS(20);
    net_break_between(s, host_leader(s), far); /* it remembers the shorter round trip */
    pass(s, SEC(1));
    one_writes(s, near);
    AWAIT(s, SEC(3), is_chained(s));
    CHECK(s, w->chain[MIDDLE] == near, "each commit waits for the distant follower");
}

/* --- connections ------------------------------------------------------------------------------ */

static const struct peer *leaders_peer(struct sim *s, unsigned id)
{
    return peer_find(sim_node(s, host_leader(s))->node, id);
}

static const struct conn *control_to(struct sim *s, unsigned id)
{
    return congestion_bypass(sim_node(s, host_leader(s))->node, leaders_peer(s, id));
}

/* Applies a fault to the leader's connections of one kind. only: a follower, or 0 for both. */
static void hit_connections(struct sim *s, void (*fault)(struct net_conn *), bool control,
                            unsigned only)
{
    a_crowd_writes(s, 0);
    pass(s, SEC(2) + rng_below(&s->rng, MS(500)));
    begin_watch(s);
    for (unsigned id = 1; id <= NODES; id++) {
        if (id == host_leader(s) || (only && id != only))
            continue;
        AWAIT(s, SEC(1), control_to(s, id));
        fault((control ? control_to(s, id) : leaders_peer(s, id)->link)->net);
    }
    pass(s, SEC(4));
}

static void cut_control_connections_lose_nothing(struct sim *s)
{
    hit_connections(s, net_cut_conn, true, 0);
    expect_stable(s, 35);
}

static void a_broken_control_connection_is_dialed_again(struct sim *s)
{
    const unsigned id = a_follower(s);
    hit_connections(s, net_break_conn, true, id);
    expect_stable(s, 35);
    AWAIT(s, SEC(1), control_to(s, id));
}

static void a_cut_main_connection_holds_no_write(struct sim *s)
{
    hit_connections(s, net_cut_conn, false, a_follower(s));
    expect_held_at_most(s, BY_FOLLOWER);
    expect_no_election(s);
}

static void broken_main_connections_are_replaced(struct sim *s)
{
    hit_connections(s, net_break_conn, false, 0);
    expect_held_at_most(s, BY_FAILOVER);
}

static void control_connections_protect_no_leader_that_cannot_replicate(struct sim *s)
{
    hit_connections(s, net_cut_conn, false, 0);
    expect_held_at_most(s, BY_FAILOVER);
}

/* Each frame takes longer than an election timeout. */
static void heartbeats_pass_a_frame_that_takes_seconds(struct sim *s)
{
    const struct watch *w = s->user;
    for (unsigned id = 1; id <= NODES; id++)
        bandwidth_set(s, id, LARGE_BYTES);
    add_writer(s, 0, 0, LARGE_BYTES);
    start_writers(s, 2, 0);
    pass(s, SEC(10));
    expect_no_election(s);
    CHECK(s, w->repeats == 0, "%u entries were sent to a node again", w->repeats);
}

/* --- lost appends ----------------------------------------------------------------------------- */

static bool loses_appends(struct sim *s, const struct raft_wire *m)
{
    struct watch *w = s->user;
    unsigned *left = m->n_entries > 0 ? &w->entries_to_lose : &w->questions_to_lose;
    if (m->type != RAFT_APPEND || *left == 0)
        return false;
    --*left;
    return true;
}

/* No later entry reveals the loss, so the leader has to ask each follower three times. */
static void a_lost_entry_is_resent_although_empty_appends_are_lost(struct sim *s)
{
    struct watch *w = s->user;
    begin_watch(s);
    w->entries_to_lose = 2;
    w->questions_to_lose = 4;
    s->loses = loses_appends;
    pass(s, SEC(3));
    CHECK(s, w->questions_to_lose == 0, "the leader has not asked");
    expect_held_at_most(s, BY_FOLLOWER);
    expect_no_election(s);
}

static void lost_empty_appends_cause_no_resend(struct sim *s)
{
    struct watch *w = s->user;
    w->questions_to_lose = UINT_MAX;
    s->loses = loses_appends;
    heartbeats_pass_a_frame_that_takes_seconds(s);
    CHECK(s, w->questions_to_lose < UINT_MAX, "the leader has not asked");
}

/* --- faults of a node ------------------------------------------------------------------------- */

#define OUTAGE SEC(3)

static void stops(struct sim_node *sn)
{
    host_pause(sn, OUTAGE);
}

static void is_killed(struct sim_node *sn)
{
    host_stop(sn, END_KILLED);
    host_restart_later(sn, OUTAGE);
}

static void loses_power(struct sim_node *sn)
{
    host_stop(sn, END_POWER_LOSS);
    host_restart_later(sn, OUTAGE);
}

static void shuts_down(struct sim_node *sn)
{
    host_leave(sn, OUTAGE);
}

static void gets_a_slow_link(struct sim_node *sn)
{
    bandwidth_set(sn->sim, sn->id, RATE / 10);
}

static void gets_a_slow_disk(struct sim_node *sn)
{
    sn->disk->rate = RATE / 10;
}

static void gets_a_hung_disk(struct sim_node *sn)
{
    sn->disk->hung_until = sn->sim->now + OUTAGE;
}

static void gets_a_full_disk(struct sim_node *sn)
{
    sn->disk->full = true;
}

static void is_cut_from_the_other_follower(struct sim_node *sn)
{
    const struct watch *w = sn->sim->user;
    net_block(sn->sim, sn->id, w->chain[w->chain[MIDDLE] == sn->id], true);
}

typedef void fault_fn(struct sim_node *sn);

static void waiting_writes_go_on_if_their_leader(struct sim *s, fault_fn *fault)
{
    struct sim_node *leader = sim_node(s, host_leader(s));
    a_crowd_writes(s, 0);
    pass(s, SEC(1) + rng_below(&s->rng, MS(500)));
    AWAIT(s, SEC(2), leader->node->queued_write_bytes > 4 * LARGE_BYTES);
    begin_watch(s);
    fault(leader);
    pass(s, BY_FAILOVER + MS(500));
    expect_held_at_most(s, BY_FAILOVER);
    CHECK(s, !leader->node || leader->leading || leader->node->queued_write_bytes == 0,
          "writes still wait at the old leader");
}

static void hit_chain(struct sim *s, enum place place, fault_fn *fault)
{
    const struct watch *w = s->user;
    one_writes(s, 0);
    pass(s, SEC(1) + rng_below(&s->rng, MS(500)));
    AWAIT(s, SEC(2), is_chained(s));
    begin_watch(s);
    fault(sim_node(s, w->chain[place]));
    pass(s, OUTAGE);
    expect_held_at_most(s, BY_FOLLOWER);
    expect_percent_of_rate(s, 35);
    expect_no_election(s);
}

static void writes_go_on_if_the_middle_node(struct sim *s, fault_fn *fault)
{
    hit_chain(s, MIDDLE, fault);
}

static void writes_go_on_if_the_last_node(struct sim *s, fault_fn *fault)
{
    hit_chain(s, LAST, fault);
}

/* --- runs ------------------------------------------------------------------------------------- */

struct script {
    const char *name;
    void (*play)(struct sim *s);
    unsigned groups; /* besides group 0 */
    void (*play_with)(struct sim *s, fault_fn *fault);
    fault_fn *fault;
};

#define PLAY(f)       .name = #f, .play = f
#define WITH(f, what) .name = #f "_" #what, .play_with = (f), .fault = what

static const struct script scripts[] = {
    {PLAY(one_writer_fills_its_link)},
    {PLAY(a_writer_on_the_leader_fills_its_link)},
    {PLAY(a_writer_on_a_follower_fills_its_link)},
    {PLAY(a_crowd_on_full_links_upsets_nothing), .groups = NODES},
    {PLAY(a_crowd_that_gathers_slowly_upsets_nothing), .groups = NODES},
    {PLAY(a_crowd_in_one_group_takes_turns)},
    {PLAY(one_writer_on_slow_disks_upsets_nothing), .groups = NODES},
    {PLAY(a_crowd_on_slow_disks_upsets_nothing), .groups = NODES},
    {PLAY(a_leader_with_the_only_slow_disk_holds_no_write), .groups = NODES},
    {PLAY(a_follower_with_the_only_slow_disk_holds_no_write), .groups = NODES},
    {PLAY(one_slow_disk_in_a_crowd_holds_no_write), .groups = NODES},
    {PLAY(a_writer_regains_its_rate_after_the_followers_have_moved_away)},
    {PLAY(a_distant_follower_is_never_in_the_middle)},
    {PLAY(cut_control_connections_lose_nothing)},
    {PLAY(a_broken_control_connection_is_dialed_again)},
    {PLAY(a_cut_main_connection_holds_no_write)},
    {PLAY(broken_main_connections_are_replaced)},
    {PLAY(control_connections_protect_no_leader_that_cannot_replicate)},
    {PLAY(heartbeats_pass_a_frame_that_takes_seconds)},
    {PLAY(a_lost_entry_is_resent_although_empty_appends_are_lost)},
    {PLAY(lost_empty_appends_cause_no_resend)},
    {WITH(waiting_writes_go_on_if_their_leader, shuts_down)},
    {WITH(waiting_writes_go_on_if_their_leader, stops)},
    {WITH(waiting_writes_go_on_if_their_leader, is_killed)},
    {WITH(waiting_writes_go_on_if_their_leader, gets_a_hung_disk)},
    {WITH(waiting_writes_go_on_if_their_leader, gets_a_full_disk)},
    {WITH(writes_go_on_if_the_middle_node, stops)},
    {WITH(writes_go_on_if_the_middle_node, is_killed)},
    {WITH(writes_go_on_if_the_middle_node, loses_power)},
    {WITH(writes_go_on_if_the_middle_node, gets_a_slow_link)},
    {WITH(writes_go_on_if_the_middle_node, gets_a_slow_disk)},
    {WITH(writes_go_on_if_the_middle_node, gets_a_hung_disk)},
    {WITH(writes_go_on_if_the_middle_node, gets_a_full_disk)},
    {WITH(writes_go_on_if_the_middle_node, is_cut_from_the_other_follower)},
    {WITH(writes_go_on_if_the_last_node, stops)},
    {WITH(writes_go_on_if_the_last_node, is_killed)},
    {WITH(writes_go_on_if_the_last_node, gets_a_slow_link)},
    {WITH(writes_go_on_if_the_last_node, gets_a_slow_disk)},
    {WITH(writes_go_on_if_the_last_node, gets_a_hung_disk)},
    {WITH(writes_go_on_if_the_last_node, gets_a_full_disk)},
};

static void run(uint64_t seed, const struct script *script)
{
    struct watch watch = {0};
    struct sim *s = script_create("full_links", script->name, seed,
                                  (struct profile){.nodes = NODES, .groups = script->groups});
    s->user = &watch;
    s->on_message = on_message;
    printf("%s:", script->name);
    script_set_up(s);
    begin_watch(s);
    pass(s, SEC(1));
    if (script->play)
        script->play(s);
    else
        script->play_with(s, script->fault);
    script_wind_down(s);
    script_destroy(s);
    printf(" ok\n");
}

int main(int argc, char **argv)
{
    const uint64_t seed = script_seed();
    unsigned ran = 0;
    trace_catch_signals();
    for (size_t i = 0; i < ARRAY_LEN(scripts); i++) {
        if (argc > 1 && !g_pattern_match_simple(argv[1], scripts[i].name))
            continue;
        run(seed, &scripts[i]);
        ran++;
    }
    printf("seed %" G_GUINT64_FORMAT ": %u scripts\n", seed, ran);
    return ran == 0;
}
