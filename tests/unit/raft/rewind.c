/* SPDX-License-Identifier: Apache-2.0 */
/* One core that has gone back in time. tests/sim/back_in_time.c has whole clusters. */
#include "tests/lib/t.h"
#include "tests/unit/raft/lone.h"

/* Its log is "112", in term 2. The others have reached entry 5 of term 3, and term 4. */
static const struct raft_floor ahead = {.term = 4, .index = 5, .log_term = 3};

static struct raft *rewound(void)
{
    struct raft *r = lone_node("112", 2, false);
    raft_rewind(r);
    return r;
}

static struct raft_msg answer_to(struct raft *r, struct raft_msg m)
{
    struct raft_msg answer = {0};
    m.from = 1;
    m.to = 2;
    T_OK(raft_step(r, &m));
    lone_settle(r, &answer);
    return answer;
}

static bool elects(struct raft *r, raft_term term, raft_index last, raft_term log_term)
{
    const struct raft_msg a = answer_to(
        r, (struct raft_msg){.type = RAFT_VOTE, .term = term, .index = last, .log_term = log_term});
    assert_int_equal(a.type, RAFT_VOTE_RESP);
    return !a.reject && !a.suspect;
}

static bool campaigns(struct raft *r)
{
    raft_campaign(r);
    return lone_status(r).role != RAFT_FOLLOWER;
}

TEST(it_keeps_its_log_but_neither_votes_nor_campaigns)
{
    struct raft *r = rewound();
    assert_false(campaigns(r));
    assert_false(elects(r, 9, 9, 8));
    assert_int_equal(lone_status(r).last, 3);
    raft_destroy(r);
}

TEST(a_leader_steps_down_and_keeps_the_entries_of_earlier_terms)
{
    struct raft *r = lone_node("112", 2, false);
    raft_campaign(r);
    (void)answer_to(r, (struct raft_msg){.type = RAFT_PREVOTE_RESP, .term = 3});
    (void)answer_to(r, (struct raft_msg){.type = RAFT_VOTE_RESP, .term = 3});
    assert_int_equal(lone_status(r).role, RAFT_LEADER);
    raft_rewind(r);
    assert_int_equal(lone_status(r).role, RAFT_FOLLOWER);
    assert_int_equal(lone_status(r).last, 3);
    raft_destroy(r);
}

TEST(a_former_leader_drops_its_own_entries_that_nobody_has_acknowledged)
{
    struct raft *r = lone_leader(false);
    raft_index index;
    raft_term term;
    T_OK(raft_propose(r, lone_payload, 0, &index, &term));
    T_OK(raft_propose(r, lone_payload, 0, &index, &term));
    lone_settle(r, NULL);
    T_OK(raft_step(r, &(struct raft_msg){
                          .type = RAFT_APPEND_RESP, .from = 4, .to = 2, .term = 1, .index = 2}));
    lone_tick(r, 10);
    assert_int_equal(lone_status(r).role, RAFT_FOLLOWER);
    raft_rewind(r);
    assert_int_equal(lone_status(r).last, 2);
    raft_destroy(r);
}

TEST(it_supports_no_log_below_its_floor)
{
    struct raft *r = rewound();
    raft_vouch(r, &ahead);
    assert_false(campaigns(r));
    assert_false(elects(r, 5, 4, 3));
    assert_true(elects(r, 5, 5, 3));
    raft_destroy(r);
}

TEST(it_gives_no_vote_in_a_term_that_anybody_had_reached)
{
    struct raft *r = rewound();
    raft_vouch(r, &ahead);
    assert_int_equal(lone_status(r).term, 4);
    assert_false(elects(r, 4, 5, 3));
    raft_destroy(r);
}

TEST(a_later_answer_does_not_cost_it_the_vote_in_the_election_that_has_begun)
{
    struct raft *r = rewound();
    raft_vouch(r, &ahead);
    raft_vouch(r, &(struct raft_floor){5, 5, 3});
    assert_true(elects(r, 5, 5, 3));
    raft_destroy(r);
}

TEST(it_campaigns_if_its_own_log_is_the_most_complete)
{
    struct raft *r = rewound();
    raft_vouch(r, &(struct raft_floor){4, 3, 2});
    assert_true(campaigns(r));
    raft_destroy(r);
}

TEST(it_is_rewound_until_its_durable_log_has_an_entry_of_the_floors_term)
{
    struct raft *r = rewound();
    const struct raft_entry e[] = {lone_entry(4, 3), lone_entry(5, 3), lone_entry(6, 5)};
    raft_vouch(r, &ahead);
    (void)answer_to(r, lone_append(5, 3, 2, e, 2));
    assert_true(lone_status(r).rewound);
    const struct raft_msg last = lone_append(5, 5, 3, e + 2, 1);
    T_OK(raft_step(r, &last));
    assert_true(lone_status(r).rewound);
    lone_settle(r, NULL);
    assert_false(lone_status(r).rewound);
    raft_destroy(r);
}

TEST(a_leader_that_counts_on_forgotten_entries_is_told_so_and_the_log_stays)
{
    struct raft *r = rewound();
    const struct raft_msg beat = {.type = RAFT_HEARTBEAT, .term = 4, .commit = 5, .log_term = 3};
    raft_vouch(r, &ahead);
    assert_true(answer_to(r, beat).suspect);
    assert_int_equal(lone_status(r).last, 3);
    raft_destroy(r);
}

TEST(nobody_can_vouch_for_a_damaged_replica)
{
    struct raft *r = lone_node("112", 2, false);
    (void)answer_to(r, (struct raft_msg){.type = RAFT_HEARTBEAT, .term = 2, .commit = 9});
    raft_rewind(r);
    raft_vouch(r, &ahead);
    assert_true(lone_status(r).suspect);
    assert_false(raft_is_electable(r));
    raft_destroy(r);
}

T_MAIN(T(it_keeps_its_log_but_neither_votes_nor_campaigns),
       T(a_leader_steps_down_and_keeps_the_entries_of_earlier_terms),
       T(a_former_leader_drops_its_own_entries_that_nobody_has_acknowledged),
       T(it_supports_no_log_below_its_floor),
       T(it_gives_no_vote_in_a_term_that_anybody_had_reached),
       T(a_later_answer_does_not_cost_it_the_vote_in_the_election_that_has_begun),
       T(it_campaigns_if_its_own_log_is_the_most_complete),
       T(it_is_rewound_until_its_durable_log_has_an_entry_of_the_floors_term),
       T(a_leader_that_counts_on_forgotten_entries_is_told_so_and_the_log_stays),
       T(nobody_can_vouch_for_a_damaged_replica))
