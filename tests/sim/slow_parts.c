/* SPDX-License-Identifier: Apache-2.0 */
/*
 * One slow disk or link costs no more than its node's death, and that node names it. Equal parts, however
 * slow, change nothing. In every script, no replica may move, and no sound node may get a verdict.
 *
 *     slow_parts           all scripts, but of each slow part's variants only one, which the seed chooses
 *     slow_parts PATTERN   all that match; RAFTFS_SEED=n replays, RAFTFS_SIM_LOG=1 prints everything
 */
#include <stdio.h>
#include "tests/sim/slow_script.h"

#define NOTICE  SEC(10) /* of load, until a slow node is named and leads nothing */
#define VERDICT SEC(60) /* beyond the last evidence, at first */
#define SLOW    (RATE / 10)
#define LOSS    100000

#define DEFECT(id, ...) static const struct defect id = {.name = #id, __VA_ARGS__}

DEFECT(a_hard_disk, .sync_delay = MS(10));
DEFECT(slow_syncs, .verdict = SLOW_DISK, .sync_delay = MS(350));
DEFECT(stalling_syncs, .sync_delay = MS(1500));
DEFECT(varying_syncs, .verdict = SLOW_DISK, .sync_delay = MS(10), .sync_jitter = MS(190));
DEFECT(a_slow_disk, .verdict = SLOW_DISK, .tolerated = SLOW_READS, .disk_rate = SLOW);
DEFECT(slow_reads, .verdict = SLOW_READS, .read_time = MS(300));
DEFECT(a_slow_link, .verdict = SLOW_LINK, .out.rate = SLOW, .in.rate = SLOW);
DEFECT(a_slow_link_out, .verdict = SLOW_LINK, .out.rate = SLOW);
DEFECT(a_slow_link_in, .verdict = SLOW_LINK, .in.rate = SLOW);
DEFECT(a_lossy_link, .verdict = LOSSY_LINK, .tolerated = SLOW_LINK, .out.loss = LOSS,
       .in.loss = LOSS);
DEFECT(a_lossy_link_in, .verdict = LOSSY_LINK, .tolerated = SLOW_LINK, .in.loss = LOSS);
DEFECT(some_loss, .out.loss = LOSS / 10, .in.loss = LOSS / 5);
DEFECT(a_long_distance, .distance = MS(40));

enum onset { UNDER_LOAD, WHILE_IDLE, FROM_THE_START, ONSETS };

struct script {
    const char *name;
    void (*play)(struct sim *s, const struct script *c);
    const struct defect *defect;
    unsigned nodes;  /* 0: three */
    unsigned groups; /* besides group 0 */
    unsigned heal_after_s;
    uint64_t hold_bytes; /* not 0: so much log is held in memory, and the rest on disk */
    bool at_follower;
    enum onset onset;
};

/* The node that gets the defect. When a script begins, it leads group 0 unless at_follower is set. */
static unsigned victim(const struct sim *s, const struct script *c)
{
    return 1 + (unsigned)(s->options.seed % s->n);
}

static void set_all(struct sim *s, const struct defect *d)
{
    for (unsigned id = 1; id <= s->n; id++)
        set_parts(s, id, d);
}

static void speed_up_links(struct sim *s)
{
    for (unsigned machine = 0; machine <= s->n; machine++)
        bandwidth_set(s, machine, 6 * RATE);
}

/* Losses are random, so a test of them may have to be repeated. */
static uint64_t notice_of(const struct defect *d)
{
    return d->verdict == LOSSY_LINK ? 5 * NOTICE : NOTICE;
}

static void expect_named(struct sim *s, unsigned id, const struct defect *d)
{
    const uint64_t began = s->now;
    PASS_UNTIL(s, notice_of(d), trial_of(s)->verdicts[id] & d->verdict);
    expect_within(s, "named", s->now - began, notice_of(d));
}

static void expect_named_and_deposed(struct sim *s, unsigned id, const struct defect *d)
{
    const uint64_t began = s->now;
    expect_named(s, id, d);
    PASS_UNTIL(s, notice_of(d) - (s->now - began), !leads_any(s, id) && host_leader(s));
    expect(s, !leads_any(s, id), "it leads nothing");
}

static void expect_no_term_for(struct sim *s, uint64_t time)
{
    const uint64_t terms = sum_of_terms(s);
    reset_writers(s);
    pass(s, time);
    printf(" new terms %u; held %u ms;", (unsigned)(sum_of_terms(s) - terms),
           (unsigned)(longest_hold(s) / MS(1)));
    expect(s, sum_of_terms(s) == terms, "no new term");
}

/* Until the next term begins, because a split vote may take any time. */
static void expect_election_within(struct sim *s, uint64_t limit)
{
    const uint64_t began = s->now, terms = sum_of_terms(s);
    PASS_UNTIL(s, SEC(20), sum_of_terms(s) > terms);
    expect_within(s, "election", s->now - began, limit);
}

/* --- what users see --------------------------------------------------------------------------- */

static void a_copy_onto_busy_hard_disks_keeps_half_its_rate(struct sim *s, const struct script *c)
{
    set_all(s, &varying_syncs);
    const struct bulk_writer *load = start_load(s, &varying_syncs);
    pass(s, SEC(3));
    expect_percent_of_yardstick(s, &varying_syncs, load, 50);
}

/* It arrives at 3 MiB/s, for which all links and disks have the bandwidth. Returns the slow node. */
static unsigned back_up_beside_a_slow_follower(struct sim *s)
{
    const unsigned slow = a_follower(s);
    set_defect(s, slow, &slow_syncs);
    speed_up_links(s);
    struct bulk_writer *backup = start_client(s, KIB(64), 1);
    pass(s, SEC(8));
    backup->window = 0;
    return slow;
}

static void a_death_beside_a_slow_follower_holds_no_save_for_long(struct sim *s,
                                                                  const struct script *c)
{
    const unsigned slow = back_up_beside_a_slow_follower(s);
    host_stop(sim_node(s, 1 + 2 + 3 - slow - host_leader(s)), END_KILLED);
    reset_writers(s);
    PASS_UNTIL(s, SEC(100), writer(s, 0)->answers > 2);
    expect_within(s, "save", longest_hold(s), SEC(5));
}

/* The log that it lacks would take minutes. */
static void a_follower_behind_a_bad_cable_replays_no_long_log_of_overwrites(struct sim *s,
                                                                            const struct script *c)
{
    const unsigned slow = a_follower(s);
    set_defect(s, slow, &a_slow_link);
    struct bulk_writer *load = start_client(s, LARGE_BYTES, 4);
    pass(s, SEC(20) + rng_below(&s->rng, SEC(10)));
    load->window = 0;
    host_stop(sim_node(s, 1 + 2 + 3 - slow - host_leader(s)), END_KILLED);
    reset_writers(s);
    PASS_UNTIL(s, SEC(100), writer(s, 0)->answers > 2);
    expect_within(s, "save", longest_hold(s), SEC(25));
}

static void a_copy_takes_seconds_although_the_leader_has_a_bad_cable(struct sim *s,
                                                                     const struct script *c)
{
    DEFECT(a_bad_cable, .verdict = SLOW_LINK, .out.rate = 1250000, .in.rate = 1250000);
    speed_up_links(s);
    set_defect(s, victim(s, c), &a_bad_cable);
    const struct bulk_writer *copy = start_load(s, &a_bad_cable);
    const uint64_t began = s->now;
    PASS_UNTIL(s, SEC(100), copy->written >= MIB(24));
    expect_within(s, "24 MiB", s->now - began, NOTICE + SEC(2));
}

/* --- one slow node ---------------------------------------------------------------------------- */

static void one_slow_part_is_named_and_cheap(struct sim *s, const struct script *c)
{
    const unsigned id = victim(s, c);
    if (c->onset == WHILE_IDLE) {
        bulk_last(s);
        pass(s, SEC(5));
        set_defect(s, id, c->defect);
        pass(s, SEC(15));
    }
    const uint64_t terms = sum_of_terms(s);
    const struct bulk_writer *load = start_load(s, c->defect);
    if (c->onset == UNDER_LOAD) {
        pass(s, SEC(1) + rng_below(&s->rng, MS(500)));
        set_defect(s, id, c->defect);
    }
    if (c->at_follower && c->defect == &a_slow_link_out) /* it need not send enough to notice */
        pass(s, NOTICE / 2);
    else
        expect_named_and_deposed(s, id, c->defect);
    if (c->defect->disk_rate > 0) /* its memory takes the first appends at the speed of the link */
        pass(s, 2 * SEC(INFLIGHT_BYTES_MAX) / RATE);
    const bool has_led = leads_any(s, id);
    /* Unlike a dead node, one that has the bandwidth takes up to half of the leader's link while no chain runs. */
    const bool has_bandwidth =
        c->defect->disk_rate == 0 && c->defect->in.rate == 0 && c->defect->read_time == 0;
    expect_percent_of_yardstick(s, c->defect, load, has_bandwidth && s->n == 3 ? 45 : 80);
    expect(s, has_led || !leads_any(s, id), "it does not lead again");
    expect(s, !c->at_follower || sum_of_terms(s) == terms, "no new term");
}

static void syncs_that_take_ten_times_as_long_are_named(struct sim *s, const struct script *c)
{
    DEFECT(a_worn_disk, .verdict = SLOW_DISK, .sync_delay = MS(100));
    set_all(s, &a_hard_disk);
    set_defect(s, victim(s, c), &a_worn_disk);
    expect_named_and_deposed(s, victim(s, c), &a_worn_disk);
}

/* Its writes are ten times as large as the others', but that is not why they take long. */
static void slow_syncs_among_hard_disks_are_named_during_a_copy(struct sim *s,
                                                                const struct script *c)
{
    set_all(s, &a_hard_disk);
    speed_up_links(s);
    start_load(s, &slow_syncs);
    pass(s, SEC(1));
    set_defect(s, victim(s, c), &slow_syncs);
    speed_up_links(s);
    const uint64_t began = s->now;
    expect_named(s, victim(s, c), &slow_syncs);
    expect_within(s, "noticed", s->now - began, SEC(7));
}

/* Neither may serve as the excuse for the other. */
static void a_disk_with_slow_syncs_and_slow_reads_is_named(struct sim *s, const struct script *c)
{
    DEFECT(a_failing_disk, .verdict = SLOW_DISK | SLOW_READS, .sync_delay = MS(300),
           .read_time = MS(80));
    start_client(s, 0, 2);
    set_defect(s, victim(s, c), &a_failing_disk);
    expect_named_and_deposed(s, victim(s, c), &a_failing_disk);
}

static void small_writes_alone_reveal(struct sim *s, const struct script *c)
{
    set_defect(s, victim(s, c), c->defect);
    expect_named_and_deposed(s, victim(s, c), c->defect);
}

static void a_follower_with_slow_syncs_has_a_bounded_lag(struct sim *s, const struct script *c)
{
    const unsigned slow = back_up_beside_a_slow_follower(s);
    const raft_index goal = status_of(s, host_leader(s), 0).commit;
    const uint64_t began = s->now;
    PASS_UNTIL(s, SEC(100), status_of(s, slow, 0).persisted >= goal);
    expect_within(s, "lag", s->now - began, SEC(3));
}

static void a_leader_with_a_hung_disk_is_deposed_at_once(struct sim *s, const struct script *c)
{
    trial_of(s)->allowed[victim(s, c)] = SLOW_DISK;
    sim_node(s, victim(s, c))->disk->hung_until = s->now + SEC(5);
    expect_election_within(s, MS(800));
}

static void a_slow_follower_keeps_a_hung_leader_only_briefly(struct sim *s, const struct script *c)
{
    const unsigned slow = a_follower(s);
    set_parts(s, slow, &stalling_syncs);
    trial_of(s)->allowed[slow] = trial_of(s)->allowed[victim(s, c)] = SLOW_DISK;
    pass(s, SEC(5));
    sim_node(s, victim(s, c))->disk->hung_until = s->now + SEC(15);
    expect_election_within(s, SEC(4));
}

/* Every node leads a group, and so has a full connection to the slow one. */
static void no_other_node_is_blamed_for(struct sim *s, const struct script *c)
{
    for (unsigned i = 0; i < c->groups; i++)
        add_writer(s, i, 0, LARGE_BYTES)->window = 3;
    await_sessions(s);
    set_defect(s, victim(s, c), c->defect);
    expect_named_and_deposed(s, victim(s, c), c->defect);
    pass(s, NOTICE / 2);
}

static void the_groups_of_a_slow_node_are_spread(struct sim *s, const struct script *c)
{
    const unsigned id = victim(s, c);
    for (uint32_t gid = 1; gid <= c->groups; gid++)
        move_leader(s, gid, id);
    set_defect(s, id, &slow_syncs);
    expect_named_and_deposed(s, id, &slow_syncs);
    pass(s, SEC(3));
    unsigned led[SIM_FIRST + 1] = {0};
    for (uint32_t gid = 1; gid <= c->groups; gid++)
        led[host_leader_of(s, gid)]++;
    expect(s, led[id % s->n + 1] > 0 && led[(id + 1) % s->n + 1] > 0, "both others lead some");
}

static void healing_moves_no_replica_off_a_slow_node(struct sim *s, const struct script *c)
{
    const unsigned id = host_leader_of(s, 1);
    set_defect(s, id, &slow_syncs);
    expect_named_and_deposed(s, id, &slow_syncs);
    pass(s, 4 * SEC(c->heal_after_s));
}

/* --- no verdict ------------------------------------------------------------------------------- */

static void nothing_changes_if_all_nodes_have(struct sim *s, const struct script *c)
{
    start_load(s, c->defect);
    pass(s, SEC(1));
    set_all(s, c->defect);
    expect_no_term_for(s, NOTICE);
}

static void a_network_that_always_loses_packets_is_rarely_tested(struct sim *s,
                                                                 const struct script *c)
{
    set_all(s, &a_lossy_link);
    for (unsigned id = 1; id <= s->n; id++)
        trial_of(s)->allowed[id] = LOSSY_LINK;
    pass(s, SEC(30));
    trial_of(s)->loss_tests = 0;
    pass(s, SEC(60));
    printf(" tests %u;", trial_of(s)->loss_tests);
    expect(s, trial_of(s)->loss_tests > 0 && trial_of(s)->loss_tests <= 6 * s->n, "a few a minute");
}

/* A busy leader cannot tell loss in the direction of its load from congestion. */
static void tests_that_point_to_a_lossy_link_do_not_delay_its_verdict(struct sim *s,
                                                                      const struct script *c)
{
    DEFECT(loss_out, .verdict = LOSSY_LINK, .tolerated = SLOW_LINK, .out.loss = LOSS);
    const unsigned id = victim(s, c);
    struct bulk_writer *load = start_load(s, &loss_out);
    set_defect(s, id, &loss_out);
    pass(s, SEC(12));
    const uint64_t since = s->now;
    load->window = 0;
    set_defect(s, id, &a_lossy_link);
    PASS_UNTIL(s, SEC(25), trial_of(s)->verdicts[id] & LOSSY_LINK);
    expect_within(s, "named", s->now - since, SEC(25));
}

static void nothing_changes_if_a_client_has(struct sim *s, const struct script *c)
{
    start_load(s, c->defect);
    set_parts(s, 0, c->defect);
    expect_no_term_for(s, NOTICE);
}

static void one_stalled_sync_condemns_no_disk(struct sim *s, const struct script *c)
{
    sim_node(s, victim(s, c))->disk->hung_until = s->now + SEC(6);
    expect_no_term_for(s, NOTICE);
}

static void a_distant_leader_is_not_slow(struct sim *s, const struct script *c)
{
    set_parts(s, victim(s, c), &a_long_distance);
    start_load(s, &a_long_distance);
    expect_no_term_for(s, NOTICE);
}

static void a_distant_follower_is_not_slow(struct sim *s, const struct script *c)
{
    a_distant_leader_is_not_slow(s, c);
}

/* The leader's reads and syncs wait for over 100 ms, and those of the others do not. */
static void hot_reads_condemn_no_sound_disk(struct sim *s, const struct script *c)
{
    DEFECT(a_modest_disk, .disk_rate = RATE);
    set_all(s, &a_modest_disk);
    start_client(s, 0, 10);
    expect_no_term_for(s, NOTICE);
    expect(s, sim_node(s, victim(s, c))->disk->busy_until > s->now + MS(100), "a busy disk");
}

/* An idle one answers a single read at once. */
static void a_limit_on_reads_condemns_no_disk(struct sim *s, const struct script *c)
{
    DEFECT(a_throttled_disk, .read_time = MS(1), .slice_reads = 4);
    set_all(s, &a_throttled_disk);
    start_client(s, 0, 4);
    expect_no_term_for(s, 3 * NOTICE);
}

static void log_writes_behind_long_reads_condemn_no_disk(struct sim *s, const struct script *c)
{
    DEFECT(a_thin_disk, .disk_rate = KIB(1024));
    set_all(s, &a_thin_disk);
    start_client(s, 0, 4);
    pass(s, 2 * NOTICE);
    expect(s, trial_of(s)->hand_overs == 0, "no hand-over");
}

static unsigned count_named(const struct sim *s)
{
    unsigned count = 0;
    for (unsigned id = 1; id <= s->n; id++)
        count += trial_of(s)->verdicts[id] != 0;
    return count;
}

/* Only many readers at once reach this limit, and a probe does not. */
static void verdicts_that_follow_the_load_are_withdrawn(struct sim *s, const struct script *c)
{
    DEFECT(a_generous_limit, .tolerated = SLOW_READS, .slice_reads = 16);
    for (unsigned id = 1; id <= s->n; id++)
        set_defect(s, id, &a_generous_limit);
    start_client(s, 0, 32);
    pass(s, 2 * NOTICE);
    printf(" hand-overs %u;", trial_of(s)->hand_overs);
    expect(s, trial_of(s)->hand_overs > 0, "a verdict at first");
    expect(s, count_named(s) == 0, "no node is named");
    expect_no_term_for(s, 3 * NOTICE);
}

/* As a program would that writes to the same disk, and always runs beside the leader. */
static void a_load_that_slows_any_leaders_log_moves_the_leadership_rarely(struct sim *s,
                                                                          const struct script *c)
{
    unsigned loaded = victim(s, c);
    for (const uint64_t end = s->now + 2 * VERDICT; s->now < end; pass(s, SEC(1))) {
        set_sound(s, loaded);
        loaded = host_leader(s) ? host_leader(s) : loaded;
        set_defect(s, loaded, &slow_syncs);
    }
    printf(" hand-overs %u;", trial_of(s)->hand_overs);
    expect(s, trial_of(s)->hand_overs <= 12, "few hand-overs");
}

/* --- nobody is better ------------------------------------------------------------------------- */

/* Afterwards its disk is sound, and the verdict lasts for some seconds at least. */
static void condemn(struct sim *s, unsigned id)
{
    set_defect(s, id, &slow_syncs);
    expect_named(s, id, &slow_syncs);
    set_sound(s, id);
}

static void a_group_of_sound_voters_fails_over_in_one_timeout(struct sim *s, const struct script *c)
{
    AWAIT(s, SEC(5), host_leader(s));
    host_stop(sim_node(s, host_leader(s)), END_KILLED);
    expect_election_within(s, MS(1250)); /* the longest election timeout */
}

/* A majority cannot be drained, so the third node dies. */
static void a_slow_node_leads_rather_than_a_drained_one(struct sim *s, const struct script *c)
{
    const unsigned sound = host_leader(s), slow = a_follower(s);
    drain(s, 1 + 2 + 3 - sound - slow);
    condemn(s, slow);
    host_stop(sim_node(s, sound), END_KILLED);
    const uint64_t began = s->now;
    PASS_UNTIL(s, NOTICE, host_leader(s) == slow);
    expect_within(s, "leads", s->now - began, NOTICE);
    expect_no_term_for(s, NOTICE);
}

/* --- recovery --------------------------------------------------------------------------------- */

static void
without_load_a_verdict_lasts_a_minute_and_doubles_with_each_relapse(struct sim *s,
                                                                    const struct script *c)
{
    const unsigned id = victim(s, c);
    for (uint64_t due = VERDICT; due <= 4 * VERDICT; due *= 2) {
        writer(s, 0)->window = 1;
        condemn(s, id);
        const uint64_t began = s->now;
        bulk_last(s);
        PASS_UNTIL(s, 2 * due, trial_of(s)->verdicts[id] == 0);
        expect_within(s, "cleared", s->now - began, due + NOTICE);
        expect(s, s->now - began > due - SEC(2), "the verdict lasts");
    }
}

static void a_node_leads_again_after_it_has_recovered(struct sim *s, const struct script *c)
{
    const unsigned id = host_leader_of(s, 1);
    set_defect(s, id, &slow_syncs);
    expect_named_and_deposed(s, id, &slow_syncs);
    set_sound(s, id);
    const uint64_t began = s->now;
    pass(s, SEC(5));
    bulk_last(s);
    PASS_UNTIL(s, 2 * VERDICT, leads_any(s, id));
    expect_within(s, "leads", s->now - began, 2 * VERDICT);
    expect(s, trial_of(s)->verdicts[id] == 0, "it waits for the verdict's end");
}

static void a_verdict_ends_early_after_the_repair_of(struct sim *s, const struct script *c)
{
    const unsigned id = victim(s, c);
    start_load(s, c->defect);
    set_defect(s, id, c->defect);
    expect_named_and_deposed(s, id, c->defect);
    pass(s, NOTICE / 2);
    set_sound(s, id);
    const uint64_t began = s->now;
    PASS_UNTIL(s, VERDICT, trial_of(s)->verdicts[id] == 0);
    expect_within(s, "cleared", s->now - began, VERDICT * 2 / 3);
}

/* Each time it strikes the leader, and the node that had it before is sound again. */
static void no_leader_stays_on_a_moving_part_with(struct sim *s, const struct script *c)
{
    start_load(s, c->defect);
    for (unsigned i = 0; i < 4; i++) {
        const unsigned id = host_leader(s);
        const uint64_t began = s->now;
        set_defect(s, id, c->defect);
        PASS_UNTIL(s, VERDICT, trial_of(s)->verdicts[id] && host_leader(s) && !leads_any(s, id));
        expect_within(s, "deposed", s->now - began, notice_of(c->defect) + NOTICE);
        pass(s, c->defect->verdict == SLOW_LINK ? 2 * NOTICE
                                                : NOTICE / 2); /* until it is tested again */
        expect(s, count_named(s) == 1, "only that node is named");
        set_sound(s, id);
        AWAIT(s, SEC(10), host_leader(s));
    }
}

/* The node gets the leadership back whenever it has no verdict. The load pauses while it is sound. */
static void flap(struct sim *s, const struct script *c, unsigned times, uint64_t sound_for,
                 unsigned most)
{
    const struct trial *t = s->user;
    const unsigned id = victim(s, c);
    unsigned lost = 0;
    for (unsigned i = 0; i < times; i++) {
        if (t->verdicts[id] == 0)
            move_leader(s, 0, id);
        const bool has_led = leads_any(s, id);
        writer(s, 0)->window = 1;
        set_defect(s, id, &slow_syncs);
        pass(s, SEC(6));
        set_sound(s, id);
        bulk_last(s);
        pass(s, sound_for);
        lost += has_led && !leads_any(s, id);
    }
    printf(" leaderships lost %u; hand-overs %u;", lost, t->hand_overs);
    expect(s, lost > 0 && t->hand_overs > 0, "a hand-over");
    expect(s, lost <= most, "few hand-overs");
}

static void a_disk_that_flaps_quickly_costs_one_hand_over(struct sim *s, const struct script *c)
{
    flap(s, c, 8, SEC(6), 1);
}

/* The third verdict outlasts the pause. */
static void hand_overs_grow_logarithmically_under_slow_flaps(struct sim *s, const struct script *c)
{
    flap(s, c, 5, 2 * VERDICT + NOTICE, 3);
}

/* --- runs ------------------------------------------------------------------------------------- */

#define PLAY(f)       .name = #f, .play = f
#define WITH(f, what) .name = #f "_" #what, .play = (f), .defect = &(what)

static const struct script scripts[] = {
    {PLAY(a_copy_onto_busy_hard_disks_keeps_half_its_rate)},
    {PLAY(a_death_beside_a_slow_follower_holds_no_save_for_long)},
    {PLAY(a_follower_behind_a_bad_cable_replays_no_long_log_of_overwrites), .hold_bytes = MIB(4)},
    {PLAY(a_copy_takes_seconds_although_the_leader_has_a_bad_cable)},
    {PLAY(syncs_that_take_ten_times_as_long_are_named)},
    {PLAY(slow_syncs_among_hard_disks_are_named_during_a_copy), .at_follower = true},
    {PLAY(a_disk_with_slow_syncs_and_slow_reads_is_named)},
    {WITH(small_writes_alone_reveal, a_lossy_link)},
    {WITH(small_writes_alone_reveal, a_lossy_link_in)},
    {PLAY(a_follower_with_slow_syncs_has_a_bounded_lag)},
    {PLAY(a_leader_with_a_hung_disk_is_deposed_at_once)},
    {PLAY(a_slow_follower_keeps_a_hung_leader_only_briefly)},
    {WITH(no_other_node_is_blamed_for, a_slow_link), .groups = 3},
    {WITH(no_other_node_is_blamed_for, a_lossy_link), .groups = 3},
    {PLAY(the_groups_of_a_slow_node_are_spread), .groups = 3},
    {PLAY(healing_moves_no_replica_off_a_slow_node), .nodes = 5, .groups = 1, .heal_after_s = 3},
    {WITH(nothing_changes_if_all_nodes_have, slow_syncs)},
    {WITH(nothing_changes_if_all_nodes_have, stalling_syncs)},
    {WITH(nothing_changes_if_all_nodes_have, varying_syncs)},
    {WITH(nothing_changes_if_all_nodes_have, a_slow_disk)},
    {WITH(nothing_changes_if_all_nodes_have, slow_reads)},
    {WITH(nothing_changes_if_all_nodes_have, a_slow_link)},
    {WITH(nothing_changes_if_all_nodes_have, some_loss)},
    {PLAY(a_network_that_always_loses_packets_is_rarely_tested)},
    {WITH(nothing_changes_if_a_client_has, a_slow_link)},
    {WITH(nothing_changes_if_a_client_has, a_lossy_link)},
    {PLAY(tests_that_point_to_a_lossy_link_do_not_delay_its_verdict)},
    {PLAY(one_stalled_sync_condemns_no_disk), .at_follower = true},
    {PLAY(a_distant_leader_is_not_slow)},
    {PLAY(a_distant_follower_is_not_slow), .at_follower = true},
    {PLAY(hot_reads_condemn_no_sound_disk)},
    {PLAY(a_limit_on_reads_condemns_no_disk)},
    {PLAY(log_writes_behind_long_reads_condemn_no_disk)},
    {PLAY(verdicts_that_follow_the_load_are_withdrawn)},
    {PLAY(a_load_that_slows_any_leaders_log_moves_the_leadership_rarely)},
    {PLAY(a_group_of_sound_voters_fails_over_in_one_timeout)},
    {PLAY(a_slow_node_leads_rather_than_a_drained_one)},
    {PLAY(without_load_a_verdict_lasts_a_minute_and_doubles_with_each_relapse)},
    {PLAY(a_node_leads_again_after_it_has_recovered), .groups = 3},
    {WITH(a_verdict_ends_early_after_the_repair_of, slow_syncs)},
    {WITH(a_verdict_ends_early_after_the_repair_of, slow_reads)},
    {WITH(a_verdict_ends_early_after_the_repair_of, a_slow_link)},
    {WITH(a_verdict_ends_early_after_the_repair_of, a_lossy_link)},
    {WITH(no_leader_stays_on_a_moving_part_with, slow_syncs)},
    {WITH(no_leader_stays_on_a_moving_part_with, slow_reads)},
    {WITH(no_leader_stays_on_a_moving_part_with, a_slow_link)},
    {PLAY(a_disk_that_flaps_quickly_costs_one_hand_over)},
    {PLAY(hand_overs_grow_logarithmically_under_slow_flaps)},
};

struct suite {
    uint64_t seed;
    const char *pattern; /* or NULL */
    unsigned ran, failed;
};

static void run(struct suite *suite, const struct script *c)
{
    if (suite->pattern && !g_pattern_match_simple(suite->pattern, c->name))
        return;
    struct sim *s = trial_create(c->name, suite->seed,
                                 (struct profile){.nodes = c->nodes ? c->nodes : 3,
                                                  .groups = c->groups,
                                                  .heal_after_s = c->heal_after_s,
                                                  .hold_bytes = c->hold_bytes,
                                                  .keep_bytes = c->hold_bytes / 16,
                                                  .share_bytes = c->hold_bytes * 100});
    const unsigned id = victim(s, c), leader = c->at_follower ? id % s->n + 1 : id;
    printf("%s:", c->name);
    if (c->onset == FROM_THE_START)
        set_defect(s, id, c->defect);
    trial_set_up(s);
    move_leader(s, 0, leader);
    CHECK(s, host_leader(s) == leader || c->onset == FROM_THE_START, "n%u does not lead", leader);
    pass(s, SEC(1));
    c->play(s, c);
    suite->ran++;
    suite->failed += !trial_judge(s);
    trial_destroy(s);
}

static void run_variants(struct suite *suite, const struct defect *d, bool at_follower)
{
    static const char *const onsets[] = {"under_load", "while_idle", "from_the_start"};
    const unsigned variants = 2 * ONSETS,
                   chosen = (unsigned)(hash_u64(suite->seed, suite->ran) % variants);
    for (unsigned i = 0; i < variants; i++) {
        struct script c = {.play = one_slow_part_is_named_and_cheap,
                           .defect = d,
                           .nodes = i < ONSETS ? 3 : 5,
                           .at_follower = at_follower,
                           .onset = i % ONSETS};
        g_autofree char *name =
            g_strdup_printf("a_%s_of_%u_gets_%s_%s", at_follower ? "follower" : "leader", c.nodes,
                            d->name, onsets[c.onset]);
        c.name = name;
        if (suite->pattern || i == chosen)
            run(suite, &c);
    }
}

int main(int argc, char **argv)
{
    static const struct defect *const defects[] = {
        &slow_syncs, &a_slow_disk, &a_slow_link, &a_slow_link_out, &a_slow_link_in, &a_lossy_link};
    struct suite suite = {.seed = script_seed(), .pattern = argc > 1 ? argv[1] : NULL};
    trace_catch_signals();
    for (size_t i = 0; i < ARRAY_LEN(scripts); i++)
        run(&suite, &scripts[i]);
    for (size_t i = 0; i < ARRAY_LEN(defects); i++) {
        if (defects[i] != &a_slow_link_in) /* only clients send much to the leader of all groups */
            run_variants(&suite, defects[i], false);
        run_variants(&suite, defects[i], true);
    }
    run_variants(&suite, &slow_reads, false);
    printf("seed %" G_GUINT64_FORMAT ": %u scripts, %u failed\n", suite.seed, suite.ran,
           suite.failed);
    return suite.ran == 0 || suite.failed > 0;
}
