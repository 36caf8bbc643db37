/* SPDX-License-Identifier: Apache-2.0 */
/* Which members a thrifty leader hurries (raft_be_thrifty). It is 2; 1 and 3 follow. */
#include "tests/lib/t.h"
#include "tests/unit/raft/leader.h"

TEST(entries_go_only_to_the_member_that_made_the_last_majority)
{
    struct raft *r = busy_leader();
    for (unsigned i = 0; i < 5; i++) {
        assert_int_equal(propose(r, 100), TO(1));
        acknowledge(r, 1);
        assert_int_equal(lone_status(r).commit, sent[1]);
    }
    raft_destroy(r);
}

TEST(a_tick_sends_what_was_withheld_so_a_silent_member_holds_up_nothing_for_longer)
{
    struct raft *r = busy_leader();
    (void)propose(r, 100);
    (void)propose(r, 100);
    raft_tick(r);
    assert_int_equal(appends(r), TO(3));
    acknowledge(r, 3);
    assert_int_equal(lone_status(r).commit, sent[1]);
    raft_destroy(r);
}

TEST(a_commit_right_after_the_tick_does_not_withhold_it_again)
{
    struct raft *r = busy_leader();
    (void)propose(r, 100);
    raft_tick(r);
    acknowledge(r, 1);
    assert_int_equal(appends(r), TO(3));
    raft_destroy(r);
}

TEST(after_a_tick_the_faster_member_is_chosen_anew)
{
    struct raft *r = busy_leader();
    raft_tick(r);
    assert_int_equal(propose(r, 100), BOTH);
    acknowledge(r, 3);
    assert_int_equal(propose(r, 100), TO(3));
    raft_destroy(r);
}

TEST(a_spared_member_that_makes_the_majority_is_hurried_again)
{
    struct raft *r = busy_leader();
    raft_tick(r);
    (void)propose(r, 100);
    raft_index first = sent[1];
    (void)propose(r, 100);
    hear(r, (struct raft_msg){.type = RAFT_APPEND_RESP, .from = 1, .index = first});
    acknowledge(r, 3);
    assert_int_equal(propose(r, 100), TO(3));
    raft_destroy(r);
}

TEST(no_more_than_64_kib_are_withheld)
{
    struct raft *r = busy_leader();
    assert_int_equal(propose(r, KIB(40)), TO(1));
    acknowledge(r, 1);
    assert_int_equal(propose(r, KIB(40)), BOTH);
    raft_destroy(r);
}

TEST(a_change_of_members_goes_to_all)
{
    struct raft *r = busy_leader();
    const struct raft_conf two = {.n_voters = 2, .voters = {2, 3}};
    raft_index index;
    raft_term term;
    (void)appends(r);
    T_OK(raft_change_conf(r, &two, 5, &index, &term));
    assert_int_equal(appends(r), BOTH);
    raft_destroy(r);
}

TEST(nothing_is_withheld_from_the_next_leader)
{
    struct raft *r = busy_leader();
    (void)propose(r, 100);
    T_OK(raft_transfer(r, 3));
    assert_int_equal(appends(r), TO(3));
    raft_destroy(r);
}

TEST(a_member_that_serves_a_read_gets_the_entries_with_the_read_point)
{
    struct raft *r = busy_leader();
    (void)propose(r, 100);
    acknowledge(r, 1);
    hear(r, (struct raft_msg){.type = RAFT_READ, .from = 3, .read_round = 9});
    (void)appends(r);
    hear(r, (struct raft_msg){.type = RAFT_HEARTBEAT_RESP, .from = 1, .read_round = 1});
    assert_int_equal(appends(r), TO(3));
    raft_destroy(r);
}

T_MAIN()
