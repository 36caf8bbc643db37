/* SPDX-License-Identifier: Apache-2.0 */
/* When a leader is thrifty. */
#include "cluster/node/replica/thrift_trial.h"

#include "tests/unit/node/cluster.h"

#define US UINT64_C(1000)

/* Rounds with so many commits a tick. Returns in how many ticks of the last one the leader was thrifty. */
static unsigned run(struct thrift_trial *t, unsigned rounds, unsigned commits, uint64_t with_ns,
                    uint64_t without_ns)
{
    unsigned ticks = 0;
    for (unsigned i = 0; i < rounds * TRIAL_ROUND_TICKS; i++) {
        bool thrifty = thrift_trial_way(t);
        ticks = (i % TRIAL_ROUND_TICKS ? ticks : 0) + thrifty;
        for (unsigned k = 0; k < commits; k++)
            thrift_trial_add(t, thrifty, thrifty ? with_ns : without_ns);
        thrift_trial_tick(t);
    }
    return ticks;
}

#define MOSTLY (TRIAL_ROUND_TICKS - TRIAL_OTHER_TICKS)
#define SELDOM TRIAL_OTHER_TICKS

TEST(the_leader_goes_the_faster_way_and_notices_when_that_changes)
{
    struct thrift_trial t = {0};
    assert_int_equal(run(&t, 1000, 20, 400 * US, 450 * US), MOSTLY);
    assert_int_equal(run(&t, TRIAL_LEAD_MAX + 2, 20, 900 * US, 600 * US), SELDOM);
    assert_int_equal(run(&t, 1000, 20, 900 * US, 600 * US), SELDOM);
    assert_int_equal(run(&t, TRIAL_LEAD_MAX + 2, 20, 400 * US, 450 * US), MOSTLY);
}

TEST(one_long_stall_does_not_undo_what_was_found)
{
    struct thrift_trial t = {0};
    assert_int_equal(run(&t, 10, 20, 400 * US, 450 * US), MOSTLY);
    thrift_trial_add(&t, true, 1000000 * US);
    assert_int_equal(run(&t, 2, 20, 400 * US, 450 * US), MOSTLY);
}

TEST(few_commits_decide_nothing_until_they_have_added_up)
{
    struct thrift_trial t = {0};
    assert_int_equal(run(&t, TRIAL_COMMITS / TRIAL_OTHER_TICKS, 1, 900 * US, 600 * US), MOSTLY);
    assert_int_equal(run(&t, 1, 1, 900 * US, 600 * US), SELDOM);
}

/* Some puts between two ticks. Whether a follower lacks the last one then. */
static bool spares_one(struct cluster *c, struct test_client *k, uint64_t me, uint64_t *seq)
{
    for (unsigned i = 0; i < 3; i++) {
        uint64_t id = client_ask_put(k, me, ++*seq, "a", bytes_str("x"));
        (void)cluster_rounds(c, 100);
        assert_true(client_has(k, id));
    }
    return cluster_status(c, 1).last != cluster_status(c, 2).last ||
           cluster_status(c, 1).last != cluster_status(c, 3).last;
}

TEST(a_leader_sends_each_entry_to_all_in_some_ticks_of_a_round)
{
    struct cluster *c = cluster_create(&(struct cluster_options){.n = 3});
    struct test_client *k = client_at_leader(c, ROLE_CLIENT);
    uint64_t me = client_open_session(k), seq = 0;
    unsigned leader = cluster_leader(c), thrifty = 0;
    for (unsigned i = 0; i < TRIAL_ROUND_TICKS; i++) {
        cluster_hold_syncs(c, leader % 3 + 1, true); /* so the other one is the faster */
        cluster_run(c, 1);
        thrifty += spares_one(c, k, me, &seq);
        cluster_hold_syncs(c, leader % 3 + 1, false);
        (void)cluster_rounds(c, 100);
    }
    assert_int_equal(thrifty, MOSTLY);
    cluster_destroy(c);
}

T_MAIN()
