/* SPDX-License-Identifier: Apache-2.0 */
/* What a client hears of the cluster's feature level, and what it does where it is too old. */
#include "cluster/base/level.h"
#include "tests/unit/client/setup.h"

TEST_WITH(nodes_before_the_last_release_are_refused, three_nodes, tear_down)
{
    struct errmsg msg;
    for (uint32_t node = 1; node <= 3; node++)
        fake_level(x.fake, node, LEVEL_OLDEST - 1, LEVEL_OLDEST - 1);
    T_ERR(ERR_FORMAT, client_probe(x.client, 1000000, &msg));
    T_CONTAINS(msg.text, "see raftfs-upgrade(7)");
}

TEST_WITH(a_leader_below_the_floor_is_found_but_does_not_serve, three_nodes, tear_down)
{
    struct errmsg msg;
    fake_level(x.fake, 1, LEVEL_NEWEST, LEVEL_OLDEST - 1);
    T_OK_MSG(client_find_leader(x.client, 1000000, &msg), &msg);
    T_ERR(ERR_UNREACHABLE, client_probe(x.client, 1000, &msg));
}

TEST_WITH(the_level_is_in_a_nodes_hello, three_nodes, tear_down)
{
    fake_level(x.fake, 1, LEVEL_NEWEST, LEVEL_NEWEST);
    assert_int_equal(client_level(x.client), LEVEL_OLDEST);
    T_OK(get_key(x.client, 0, NULL));
    assert_int_equal(client_level(x.client), LEVEL_NEWEST);
}

TEST_WITH(a_rise_is_heard_before_the_next_answer_on_a_connection_that_is_there, three_nodes,
          tear_down)
{
    T_OK(get_key(x.client, 0, NULL));
    unsigned connections = fake_accepted(x.fake, 1);
    fake_level(x.fake, 1, LEVEL_NEWEST, LEVEL_NEWEST);
    T_OK(get_key(x.client, 0, NULL));
    assert_int_equal(client_level(x.client), LEVEL_NEWEST);
    assert_int_equal(fake_accepted(x.fake, 1), connections);
}

TEST_WITH(a_node_that_lags_takes_no_level_back, three_nodes, tear_down)
{
    fake_level(x.fake, 1, LEVEL_NEWEST, LEVEL_NEWEST);
    fake_level(x.fake, 2, LEVEL_NEWEST, LEVEL_OLDEST);
    T_OK(get_key(x.client, 0, NULL));
    fake_lead(x.fake, 2);
    T_OK(get_key(x.client, 0, NULL));
    assert_int_equal(client_level(x.client), LEVEL_NEWEST);
}

TEST_WITH(a_probe_waits_only_a_moment_for_a_level_that_does_not_come, three_nodes, tear_down)
{
    struct errmsg msg;
    fake_level(x.fake, 1, LEVEL_NEWEST, LEVEL_OLDEST);
    T_OK_MSG(client_probe(x.client, 1000, &msg), &msg);
    assert_int_equal(client_level(x.client), LEVEL_OLDEST);
}

/* No deadline, and yet no operation hangs. */
TEST_WITH(a_program_that_is_too_old_for_the_cluster_gets_an_error, three_nodes, tear_down)
{
    struct errmsg msg;
    char want[80];
    T_OK(put_key(x.client, 0, NULL));
    for (uint32_t node = 1; node <= 3; node++) {
        fake_level(x.fake, node, LEVEL_NEWEST + 1, LEVEL_NEWEST + 1);
        fake_restart(x.fake, node);
    }
    T_ERR(ERR_FORMAT, get_key(x.client, 0, NULL));
    T_ERR(ERR_FORMAT, put_key(x.client, 0, NULL));
    T_ERR(ERR_FORMAT, client_probe(x.client, 1000000, &msg));
    g_snprintf(want, sizeof want, "uses feature level %d; upgrade raftfs on this machine",
               LEVEL_NEWEST + 1);
    T_CONTAINS(msg.text, want);
}

T_MAIN()
