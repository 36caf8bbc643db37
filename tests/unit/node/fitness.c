/* SPDX-License-Identifier: Apache-2.0 */
/* One ranking decides who leads (member/fitness.h). tests/sim/slow_parts.c tests how a node is found slow. */
#include "cluster/node/write/write_queue.h"
#include "cluster/node/member/fitness.h"
#include "cluster/node/slow/verdict.h"
#include "tests/unit/node/refill_scene.h"

static void slow_down(struct scene *s, unsigned id, enum slow_part part)
{
    verdict_take(s->c->nodes[id - 1].node, part, (struct finding){FOUND_SLOW, 400, 1});
    cluster_run(s->c, 2);
}

static void set_clock_back(struct scene *s, unsigned id)
{
    s->c->nodes[id - 1].set_back = TICKS(60000);
    EVENTUALLY(s->c, fitness_rank(replica(s, s->leader), id) & UNFIT_CLOCK);
}

static void fill_disk(struct scene *s, unsigned id)
{
    cluster_fill_disk(s->c, id, true);
    cluster_run(s->c, 2 * HOUSE_TICKS);
}

static void drain(struct scene *s, unsigned id)
{
    DONE(change(s->c, MEMBER_DRAIN, id, ""));
}

static raft_term term_of(struct scene *s)
{
    return cluster_status(s->c, s->leader).term;
}

static void ends_with(struct scene *s, unsigned leader, raft_term term)
{
    cluster_run(s->c, A_WHILE);
    assert_int_equal(cluster_leader(s->c), leader);
    assert_int_equal(term_of(s), term);
    cluster_destroy(s->c);
}

TEST(a_slow_leader_hands_over_to_the_voter_that_is_not_slow)
{
    struct scene *s = three();
    const raft_term term = term_of(s);
    slow_down(s, s->a, SLOW_DISK);
    slow_down(s, s->leader, SLOW_DISK);
    ends_with(s, s->b, term + 1);
}

TEST(a_slow_leader_stays_beside_a_wrong_clock_and_a_drained_node)
{
    struct scene *s = three();
    const raft_term term = term_of(s);
    set_clock_back(s, s->a);
    drain(s, s->b);
    slow_down(s, s->leader, SLOW_DISK);
    ends_with(s, s->leader, term);
}

TEST(a_drained_leader_prefers_a_wrong_clock_to_a_full_disk)
{
    struct scene *s = three();
    const raft_term term = term_of(s);
    fill_disk(s, s->a);
    set_clock_back(s, s->b);
    drain(s, s->leader);
    ends_with(s, s->b, term + 1);
}

TEST(among_full_disks_the_leader_stays)
{
    struct scene *s = three();
    const raft_term term = term_of(s);
    fill_disk(s, s->a);
    fill_disk(s, s->b);
    fill_disk(s, s->leader);
    ends_with(s, s->leader, term);
}

TEST(among_full_disks_a_drained_leader_still_hands_over)
{
    struct scene *s = three();
    const raft_term term = term_of(s);
    slow_down(s, s->a, SLOW_DISK);
    fill_disk(s, s->a);
    fill_disk(s, s->b);
    fill_disk(s, s->leader);
    drain(s, s->leader);
    ends_with(s, s->b, term + 1);
}

/* All nodes of these tests are on one machine. */
TEST(nodes_of_one_machine_share_a_slow_link)
{
    struct scene *s = three();
    slow_down(s, s->a, SLOW_LINK);
    cluster_run(s->c, 2);
    assert_int_equal(fitness_rank(replica(s, s->leader), s->b), UNFIT_SLOW);
    cluster_destroy(s->c);
}

TEST(a_leader_with_a_hung_log_hands_over_to_the_fitter_voter)
{
    struct scene *s = three();
    const unsigned slow = MIN(s->a, s->b), fit = MAX(s->a, s->b);
    const raft_term term = term_of(s);
    slow_down(s, slow, SLOW_DISK);
    cluster_hold_syncs(s->c, s->leader, true);
    write_keys(s, 1);
    EVENTUALLY(s->c, cluster_leader(s->c) == fit);
    cluster_hold_syncs(s->c, s->leader, false);
    ends_with(s, fit, term + 1);
}

TEST(a_leadership_is_not_moved_to_a_slow_node)
{
    struct scene *s = three();
    const struct msg_leader_move m = {.node = s->a};
    slow_down(s, s->a, SLOW_DISK);
    struct test_client *k = client_at_leader(s->c, ROLE_ADMIN);
    REFUSED(status_of(s->c, client_wait(k, CLIENT_ASK(k, leader_move, &m))), ERR_DENIED,
            "has a slow disk or link");
    cluster_destroy(s->c);
}

TEST(a_follower_that_is_drained_or_has_a_slow_disk_sends_readers_to_the_leader)
{
    struct scene *s = three();
    slow_down(s, s->a, SLOW_DISK);
    drain(s, s->b);
    cluster_run(s->c, HOUSE_TICKS);
    assert_int_equal(get_at(s, s->a, "k1"), ERR_NOT_LEADER);
    assert_int_equal(get_at(s, s->b, "k1"), ERR_NOT_LEADER);
    cluster_destroy(s->c);
}

TEST(a_follower_with_a_slow_disk_serves_reads_if_the_leader_is_slow_too)
{
    struct scene *s = three();
    slow_down(s, s->a, SLOW_DISK);
    slow_down(s, s->b, SLOW_DISK);
    slow_down(s, s->leader, SLOW_DISK);
    cluster_run(s->c, HOUSE_TICKS);
    assert_int_equal(get_at(s, s->a, "k1"), 0);
    cluster_destroy(s->c);
}

TEST(a_follower_with_a_slow_disk_serves_reads_if_the_leader_is_far_away)
{
    struct scene *s = three();
    s->c->round_trip_us = 20000;
    slow_down(s, s->a, SLOW_DISK);
    assert_int_equal(get_at(s, s->a, "k1"), 0);
    cluster_destroy(s->c);
}

/* The mounts of its machine would have to use the same link. */
TEST(a_follower_with_a_slow_link_serves_reads)
{
    struct scene *s = three();
    slow_down(s, s->a, SLOW_LINK);
    assert_int_equal(get_at(s, s->a, "k1"), 0);
    cluster_destroy(s->c);
}

static bool is_ever_thrifty(struct scene *s)
{
    bool was = false;
    cluster_run(s->c, A_WHILE);
    for (unsigned i = 0; i < TRIAL_ROUND_TICKS; i++) {
        cluster_run(s->c, 1);
        was |= replica(s, cluster_leader(s->c))->is_thrifty;
    }
    return was;
}

TEST(a_leader_withholds_no_entries_while_a_voter_has_a_lossy_link)
{
    struct scene *s = three();
    assert_true(is_ever_thrifty(s));
    slow_down(s, s->a, LOSSY_LINK);
    assert_false(is_ever_thrifty(s));
    cluster_destroy(s->c);
}

TEST(only_a_lossy_link_gets_a_limit_on_its_rate)
{
    struct scene *s = three();
    slow_down(s, s->a, LOSSY_LINK);
    assert_true(s->c->rate_limits[s->leader][s->a] > 0);
    assert_int_equal(s->c->rate_limits[s->leader][s->b], 0);
    cluster_destroy(s->c);
}

/* Node a is the lossy one. */
static struct scene *three_with_a_limit(void)
{
    struct scene *s = three();
    slow_down(s, s->a, LOSSY_LINK);
    cluster_run(s->c, A_WHILE);
    s->leader = cluster_leader(s->c);
    s->b = 1 + 2 + 3 - s->leader - s->a;
    assert_true(s->c->rate_limits[s->leader][s->a] > 0);
    return s;
}

/* The end of the verdict would lift it in any case. */
static void ends_without_the_limit(struct scene *s)
{
    write_keys(s, 100);
    cluster_run(s->c, HOUSE_TICKS);
    assert_true(verdict_holds(s->c->nodes[s->a - 1].node, LOSSY_LINK));
    assert_int_equal(s->c->rate_limits[s->leader][s->a], 0);
    cluster_destroy(s->c);
}

TEST(the_death_of_the_other_follower_lifts_the_limit_of_a_lossy_link)
{
    struct scene *s = three_with_a_limit();
    cluster_kill(s->c, s->b);
    ends_without_the_limit(s);
}

TEST(a_full_disk_of_the_other_follower_lifts_the_limit_of_a_lossy_link)
{
    struct scene *s = three_with_a_limit();
    fill_disk(s, s->b);
    ends_without_the_limit(s);
}

TEST(a_refill_of_the_other_follower_lifts_the_limit_of_a_lossy_link)
{
    struct scene *s = three_with_a_limit();
    s->lost_type = MSG_snap_delta;
    lose_store(s, s->b);
    cluster_run(s->c, A_WHILE);
    ends_without_the_limit(s);
}

TEST(a_large_backlog_lifts_the_limit_of_a_lossy_link)
{
    struct scene *s = three_with_a_limit();
    s->c->unacked = MIB(2);
    ends_without_the_limit(s);
}

TEST(no_large_batch_enters_the_log_while_the_successor_of_a_slow_leader_catches_up)
{
    static const uint8_t batch[KIB(100)];
    struct scene *s = three();
    struct test_client *k = client_at_leader(s->c, ROLE_ADMIN);
    const uint64_t session = client_open_session(k);
    cluster_hold_syncs(s->c, s->a, true);
    cluster_hold_syncs(s->c, s->b, true);
    (void)client_ask_put(k, session, 1, "k", bytes_str("v"));
    cluster_run(s->c, 1);
    slow_down(s, s->leader, SLOW_DISK);
    struct group *g = replica(s, s->leader);
    assert_false(group_hands_over(g));
    const struct msg_txn t = {
        .n_writes = 1, .n_compares = 1, .compares = &(struct kv_compare){.op = KV_DELEGATED}};
    struct write_request w = {
        .conn = &(struct conn){0}, .body = bytes_of(batch, sizeof(batch)), .txn = t};
    assert_int_equal(write_queue_admit(g, &w), -ERR_BUSY);
    cluster_destroy(s->c);
}

T_MAIN()
