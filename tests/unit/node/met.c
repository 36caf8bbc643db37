/* SPDX-License-Identifier: Apache-2.0 */
/* A data directory that was made anew under an old id is heard by nobody (met.h). */
#include "cluster/node/member/quarantine.h"
#include "tests/unit/node/operator.h"

static void set_up_again(struct cluster *c, unsigned id)
{
    cluster_kill(c, id);
    cluster_wipe(c, id);
    cluster_start(c, id);
}

static void ends_for_good(struct cluster *c, unsigned id, const char *why)
{
    const struct test_node *tn = &c->nodes[id - 1];
    struct errmsg msg;
    EVENTUALLY(c, tn->removed[0] != 0);
    T_CONTAINS(tn->removed, why);
    T_ERR(ERR_WRONG_CLUSTER, quarantine_check(tn->disk, tn->dir, id, &msg));
    assert_string_equal(msg.text, tn->removed);
}

/* The first refusal ends the node, so it is kept from the other two first members. */
static void start_apart(struct cluster *c, unsigned id)
{
    cluster_cut(c, id, id % 3 + 1, true);
    cluster_cut(c, id, (id + 1) % 3 + 1, true);
    cluster_start(c, id);
}

TEST(a_new_directory_under_an_added_id_is_refused_after_restarts_too)
{
    struct cluster *c = serving(3);
    unsigned id = cluster_join(c);
    DONE(add(c, id));
    DONE(promote(c, id));
    EVENTUALLY(c, has_all(c, id));
    cluster_kill(c, id);
    for (unsigned i = 1; i <= 3; i++)
        cluster_kill(c, i);
    for (unsigned i = 1; i <= 3; i++)
        cluster_start(c, i);
    cluster_wipe(c, id);
    cluster_start(c, id);
    EVENTUALLY(c, cluster_leader(c) != 0);
    ends_for_good(c, id, "is the right disk mounted?");
    cluster_destroy(c);
}

/* It has never met the one that was. */
TEST(a_node_that_joins_later_refuses_a_directory_that_was_made_anew_before)
{
    struct cluster *c = serving(3);
    unsigned lost = a_follower(c);
    cluster_kill(c, lost);
    cluster_wipe(c, lost);
    unsigned id = cluster_join(c);
    DONE(add(c, id));
    DONE(promote(c, id));
    start_apart(c, lost);
    EVENTUALLY(c, cluster_logged(c, id, "has another data directory than before"));
    ends_for_good(c, lost, "is the right disk mounted?");
    cluster_destroy(c);
}

TEST(a_node_that_joins_by_a_snapshot_refuses_a_directory_that_was_made_anew_before)
{
    struct cluster *c = compacting(3);
    unsigned lost = a_follower(c);
    put(c, "mark", "here");
    cluster_run(c, 2000 / TICK_MS);
    cluster_kill(c, lost);
    cluster_wipe(c, lost);
    write_past_the_log(c);
    unsigned id = cluster_join(c);
    DONE(add(c, id));
    EVENTUALLY(c, has_all(c, id));
    assert_true(cluster_logged(c, id, "snapshot-installed"));
    start_apart(c, lost);
    EVENTUALLY(c, cluster_logged(c, id, "has another data directory than before"));
    cluster_destroy(c);
}

TEST(a_node_that_the_cluster_knows_with_another_directory_ends)
{
    struct cluster *c = serving(1);
    struct test_node *tn = &c->nodes[0];
    cluster_run(c, 2000 / TICK_MS);
    cluster_kill(c, 1);
    tn->incarnation++;
    cluster_start(c, 1);
    EVENTUALLY(c, tn->removed[0] != 0);
    T_CONTAINS(tn->removed, "the data directory of node n1 was recreated");
    cluster_kill(c, 1);
    tn->incarnation--;
    cluster_start(c, 1);
    EVENTUALLY(c, cluster_leader(c) == 1);
    cluster_destroy(c);
}

TEST(a_new_cluster_whose_nodes_all_run_does_not_wait_for_a_refusal)
{
    struct cluster *c = serving(3);
    assert_true(c->now < ELECTION_TICKS);
    cluster_destroy(c);
}

TEST(two_new_directories_elect_nobody_before_a_slow_survivor_refuses_them)
{
    struct cluster *c = serving(3);
    cluster_cut_off(c, 1, true);
    set_up_again(c, 2);
    set_up_again(c, 3);
    cluster_run(c, 3000 / TICK_MS);
    assert_int_equal(cluster_status(c, 2).term + cluster_status(c, 3).term, 0);
    cluster_cut_off(c, 1, false);
    for (unsigned id = 2; id <= 3; id++)
        ends_for_good(c, id, "is the right disk mounted?");
    cluster_destroy(c);
}

/* Node 1 gets through to a node only when that has dialed it for the second time. */
static bool loses_first_dial(void *ctx, unsigned from, unsigned to, const struct frame *f)
{
    unsigned *dials = ctx;
    if (to == 1 && f->type == MSG_hello)
        return ++dials[from] > 1;
    return from != 1 || dials[to] > 1;
}

TEST(two_new_directories_have_time_to_dial_a_survivor_with_a_lower_id_again)
{
    struct cluster *c = serving(3);
    unsigned dials[4] = {0};
    c->watch = loses_first_dial;
    c->watch_ctx = dials;
    set_up_again(c, 2);
    set_up_again(c, 3);
    for (unsigned id = 2; id <= 3; id++)
        ends_for_good(c, id, "is the right disk mounted?");
    cluster_destroy(c);
}

TEST(the_founder_of_a_cluster_that_began_with_one_node_ends_when_it_is_set_up_again)
{
    struct cluster *c = serving(1);
    unsigned id = cluster_join(c);
    DONE(add(c, id));
    EVENTUALLY(c, has_all(c, id));
    set_up_again(c, 1);
    ends_for_good(c, 1, "node replace n1");
    cluster_destroy(c);
}

TEST(a_survivor_that_returns_to_two_new_directories_keeps_its_log_and_both_sides_report_it)
{
    struct cluster *c = serving(3);
    put(c, "mark", "here");
    EVENTUALLY(c, has_all(c, 1));
    cluster_run(c, 2000 / TICK_MS);
    raft_index last = cluster_status(c, 1).last;
    cluster_kill(c, 1);
    set_up_again(c, 2);
    set_up_again(c, 3);
    EVENTUALLY(c, cluster_leader(c) != 0);
    cluster_start(c, 1);
    cluster_run(c, 300);
    assert_int_equal(cluster_counter(c, 1, "refuses_n2"), 1);
    assert_int_equal(cluster_counter(c, 3, "refused_by_n1"), 1);
    assert_int_equal(cluster_status(c, 1).last, last);
    assert_string_equal(c->nodes[0].removed, "");
    cluster_destroy(c);
}

/* The two others keep their incarnations, as old copies of used directories do. */
TEST(a_node_whose_committed_entries_a_leader_contradicts_ends_and_keeps_them)
{
    struct cluster *c = serving(3);
    for (unsigned i = 0; i < 20; i++)
        put(c, "mark", "here");
    EVENTUALLY(c, has_all(c, 1));
    cluster_cut_off(c, 1, true);
    const struct raft_status before = cluster_status(c, 1);
    for (unsigned id = 2; id <= 3; id++) {
        c->nodes[id - 1].incarnation--;
        set_up_again(c, id);
    }
    while (cluster_status(c, 2).term <= before.term) {
        for (unsigned id = 2; id <= 3; id++) {
            cluster_kill(c, id);
            cluster_start(c, id);
        }
        EVENTUALLY(c, cluster_status(c, 2).leading || cluster_status(c, 3).leading);
    }
    cluster_cut_off(c, 1, false);
    /* The leader ignores a member that acknowledges more than its own log has. */
    while (cluster_status(c, 2).last <= before.last)
        put(c, "mark", "other");
    ends_for_good(c, 1, "may have writes that the other nodes lost");
    cluster_start(c, 1);
    assert_true(cluster_status(c, 1).last >= before.last);
    cluster_destroy(c);
}

T_MAIN(T(a_new_cluster_whose_nodes_all_run_does_not_wait_for_a_refusal),
       T(two_new_directories_elect_nobody_before_a_slow_survivor_refuses_them),
       T(two_new_directories_have_time_to_dial_a_survivor_with_a_lower_id_again),
       T(the_founder_of_a_cluster_that_began_with_one_node_ends_when_it_is_set_up_again),
       T(a_survivor_that_returns_to_two_new_directories_keeps_its_log_and_both_sides_report_it),
       T(a_node_whose_committed_entries_a_leader_contradicts_ends_and_keeps_them),
       T(a_new_directory_under_an_added_id_is_refused_after_restarts_too),
       T(a_node_that_joins_later_refuses_a_directory_that_was_made_anew_before),
       T(a_node_that_joins_by_a_snapshot_refuses_a_directory_that_was_made_anew_before),
       T(a_node_that_the_cluster_knows_with_another_directory_ends))
