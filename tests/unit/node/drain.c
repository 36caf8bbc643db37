/* SPDX-License-Identifier: Apache-2.0 */
/* A node that is drained leads nothing until it is resumed (drain.h). */
#include "cluster/base/level.h"
#include "cluster/node/member/leader_spread.h"
#include "tests/unit/node/multi.h"
#include "tests/unit/node/operator.h"

/* Until leaders would have gone back to where they are spread. */
#define LONG (3 * SPREAD_CALM * ELECTION_TICKS)

/* Each of three nodes leads one of three groups; all speak the newest level. */
static struct cluster *spread(void)
{
    struct cluster *c = cluster_create(&(struct cluster_options){.n = 3, .groups = 3});
    EVENTUALLY(c, multi_leader(c, 1) == 2 && multi_leader(c, 2) == 3 && multi_leader(c, 3) == 1);
    EVENTUALLY(c, multi_settled(c));
    EVENTUALLY(c, node_level(c->nodes[0].node) == LEVEL_NEWEST);
    return c;
}

/* Of all groups; a group without a leader counts as led by it. */
static bool may_lead(struct cluster *c, unsigned id)
{
    bool leads = cluster_leader(c) == id || cluster_leader(c) == 0;
    for (unsigned gid = 1; gid <= 3; gid++)
        leads |= multi_leader(c, gid) == id || multi_leader(c, gid) == 0;
    return leads;
}

static struct answer drain(struct cluster *c, unsigned id)
{
    return change(c, MEMBER_DRAIN, id, "");
}

static unsigned a_leader(struct cluster *c)
{
    return cluster_leader(c);
}

TEST(a_drained_node_hands_over_all_that_it_leads_and_gets_nothing_back)
{
    struct cluster *c = spread();
    unsigned id = a_leader(c);
    DONE(drain(c, id));
    EVENTUALLY(c, !may_lead(c, id));
    for (unsigned i = 0; i < LONG; i++) {
        cluster_run(c, 1);
        assert_false(may_lead(c, id));
    }
    cluster_destroy(c);
}

TEST(a_drained_node_leads_nothing_after_its_restart_and_those_of_the_others)
{
    struct cluster *c = spread();
    DONE(drain(c, 1));
    EVENTUALLY(c, !may_lead(c, 1));
    for (unsigned id = 1; id <= 3; id++) {
        cluster_kill(c, id);
        cluster_run(c, 2 * ELECTION_TICKS);
        cluster_start(c, id);
        EVENTUALLY(c, !may_lead(c, 1) && has_all(c, id));
    }
    cluster_run(c, LONG);
    assert_false(may_lead(c, 1));
    cluster_destroy(c);
}

TEST(a_resumed_node_gets_its_leaderships_back)
{
    struct cluster *c = spread();
    DONE(drain(c, 3));
    EVENTUALLY(c, !may_lead(c, 3));
    DONE(change(c, MEMBER_RESUME, 3, ""));
    EVENTUALLY(c, multi_leader(c, 2) == 3);
    cluster_destroy(c);
}

TEST(what_a_drained_node_alone_has_is_served_until_others_have_it)
{
    struct cluster *c = spread();
    uint64_t client = multi_session(c);
    DONE(drain(c, 3));
    cluster_kill(c, 1);
    for (unsigned shard = 0; shard < 8; shard++)
        assert_int_equal(multi_put(c, client, shard + 1, shard, "k", bytes_str("v")), 0);
    cluster_kill(c, 2);
    cluster_start(c, 1);
    for (unsigned shard = 0; shard < 8; shard++)
        assert_string_equal(multi_get(c, shard, "k"), "v");
    EVENTUALLY(c, !may_lead(c, 3));
    cluster_destroy(c);
}

TEST(a_node_without_which_a_group_would_stop_is_not_drained)
{
    struct cluster *c = spread();
    DONE(drain(c, 2));
    REFUSED(drain(c, 1), ERR_UNREACHABLE,
            "group 0 would stop without n1: it has 3 voters, of which n2 is drained");
    DONE(change(c, MEMBER_RESUME, 2, ""));
    cluster_kill(c, 3);
    cluster_run(c, 3 * ELECTION_TICKS);
    REFUSED(drain(c, 1), ERR_UNREACHABLE, "n3 does not answer");
    DONE(drain(c, 3)); /* it is away already */
    cluster_destroy(c);
}

TEST(other_groups_than_group_0_count_too)
{
    struct cluster *c = cluster_create(&(struct cluster_options){.n = 4});
    EVENTUALLY(c, cluster_leader(c) != 0);
    EVENTUALLY(c, node_level(c->nodes[0].node) == LEVEL_NEWEST);
    multi_make(c, 7, "14");
    REFUSED(drain(c, 4), ERR_UNREACHABLE, "group 7 would stop without n4: it has 2 voters");
    DONE(drain(c, 2));
    cluster_destroy(c);
}

TEST(nobody_hands_a_group_to_a_drained_node)
{
    struct cluster *c = spread();
    DONE(drain(c, 3));
    EVENTUALLY(c, !may_lead(c, 3));
    const struct msg_leader_move m = {.gid = 0, .node = 3};
    struct test_client *k = client_at_leader(c, ROLE_ADMIN);
    REFUSED(status_of(c, client_wait(k, CLIENT_ASK(k, leader_move, &m))), ERR_DENIED,
            "n3 is drained; first: raftfsctl node resume n3");
    cluster_destroy(c);
}

TEST(a_leader_whose_disk_fills_up_hands_over_to_a_node_that_is_not_drained)
{
    struct cluster *c = spread();
    DONE(drain(c, 2));
    EVENTUALLY(c, !may_lead(c, 2) && multi_leader(c, 3) == 1);
    cluster_fill_disk(c, 1, true);
    EVENTUALLY(c, multi_leader(c, 3) != 1 && !may_lead(c, 2));
    assert_int_equal(multi_leader(c, 3), 3);
    assert_false(cluster_logged(c, 1, "hand-over gid=3 to=2"));
    cluster_fill_disk(c, 1, false);
    cluster_destroy(c);
}

TEST(the_members_say_who_is_drained)
{
    struct cluster *c = spread();
    DONE(drain(c, 2));
    DONE(drain(c, 2)); /* it is so already */
    assert_string_equal(members(c, cluster_leader(c)), "v1 d2 v3");
    DONE(change(c, MEMBER_RESUME, 2, ""));
    assert_string_equal(members(c, cluster_leader(c)), "v1 v2 v3");
    REFUSED(drain(c, 9), ERR_NOT_FOUND, "n9 is not a member");
    cluster_destroy(c);
}

T_MAIN()
