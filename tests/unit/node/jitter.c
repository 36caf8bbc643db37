/* SPDX-License-Identifier: Apache-2.0 */
/* When a leader is thrifty. */
#include "cluster/node/replica/jitter.h"

#include "tests/unit/node/cluster.h"

#define US UINT64_C(1000)

/* Each `every`th of 5,000 commits is 3 ms late; 0: none. */
static bool low_after(struct jitter *j, uint64_t usual_ns, unsigned every)
{
    for (unsigned i = 1; i <= 5000; i++)
        jitter_add(j, usual_ns + (every && i % every == 0 ? 3000 * US : 0));
    return jitter_is_low(j);
}

TEST(a_late_commit_among_a_hundred_is_borne_and_one_among_ten_is_not)
{
    struct jitter j = {0};
    assert_true(low_after(&j, 400 * US, 100));
    assert_false(low_after(&j, 400 * US, 10));
    assert_true(low_after(&j, 400 * US, 0));
}

TEST(a_disk_that_has_become_slow_and_is_even_becomes_the_usual)
{
    struct jitter j = {0};
    assert_true(low_after(&j, 400 * US, 0));
    assert_true(low_after(&j, 8000 * US, 0));
}

TEST(one_long_stall_does_not_undo_a_long_even_time)
{
    struct jitter j = {0};
    assert_true(low_after(&j, 400 * US, 0));
    jitter_add(&j, 1000000 * US);
    assert_true(jitter_is_low(&j));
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

TEST(a_leader_whose_followers_were_late_sends_each_entry_to_all)
{
    struct cluster *c = cluster_create(&(struct cluster_options){.n = 3});
    struct test_client *k = client_at_leader(c, ROLE_CLIENT);
    uint64_t me = client_open_session(k), seq = 0;
    unsigned leader = cluster_leader(c);
    cluster_hold_syncs(c, leader % 3 + 1, true); /* so the other one is the faster */
    assert_true(spares_one(c, k, me, &seq));
    cluster_hold_syncs(c, (leader + 1) % 3 + 1, true);
    uint64_t id = client_ask_put(k, me, ++seq, "a", bytes_str("x"));
    cluster_run(c, 3);
    cluster_hold_syncs(c, (leader + 1) % 3 + 1, false);
    (void)client_wait(k, id);
    cluster_run(c, 1);
    assert_false(spares_one(c, k, me, &seq));
    cluster_hold_syncs(c, leader % 3 + 1, false);
    cluster_destroy(c);
}

T_MAIN(T(a_late_commit_among_a_hundred_is_borne_and_one_among_ten_is_not),
       T(a_disk_that_has_become_slow_and_is_even_becomes_the_usual),
       T(one_long_stall_does_not_undo_a_long_even_time),
       T(a_leader_whose_followers_were_late_sends_each_entry_to_all))
