/* SPDX-License-Identifier: Apache-2.0 */
/* A large write while no node takes it. */
#include "cluster/client/impl.h"
#include "tests/unit/client/fixture.h"

#include <pthread.h>

#define SHARD    3  /* of a_key */
#define REFUSALS 12 /* a few rounds of all nodes */

static const uint8_t value[KIB(32)];
static struct fixture x;
static struct client_cancel cancel;
static pthread_t writer;
static int result;

/* n1 leads group 0, and n2 group 1, which has the shard. The client knows that. */
static int two_groups(void **state UNUSED)
{
    struct fake *f = fake_create(3);
    fake_lead_group(f, 1, 2);
    fake_own(f, SHARD, 1);
    fixture_init(&x, f);
    T_OK(client_cancel_init(&cancel));
    T_OK(put_key(x.client, 0, NULL));
    return 0;
}

static int tear_down(void **state UNUSED)
{
    fixture_finish(&x);
    client_cancel_finish(&cancel);
    return 0;
}

static int put_large(unsigned deadline_ms)
{
    struct txn t CLEANUP(txn_finish) = {0};
    txn_put(&t, a_key(), bytes_of(value, sizeof(value)));
    return txn_run(x.client, &t, deadline_ms, &cancel);
}

static void *writer_main(void *arg UNUSED)
{
    result = put_large(0);
    return NULL;
}

static void start_and_await_refusals(void)
{
    unsigned before = fake_count(x.fake, MSG_txn);
    assert_int_equal(pthread_create(&writer, NULL, writer_main, NULL), 0);
    T_EVENTUALLY(fake_count(x.fake, MSG_txn) >= before + REFUSALS);
}

static int join_writer(void)
{
    assert_int_equal(pthread_join(writer, NULL), 0);
    return result;
}

/* How often the large write, which is the session's second, has arrived at any node. */
static unsigned copies(void)
{
    uint64_t seq = fake_seen(x.fake, MSG_txn, 0).seq + 1;
    unsigned n = 0;
    for (unsigned i = 0; i < fake_count(x.fake, MSG_txn); i++)
        n += fake_seen(x.fake, MSG_txn, i).seq == seq;
    return n;
}

TEST_WITH(a_large_write_is_sent_again_only_when_its_group_has_a_leader, two_groups, tear_down)
{
    fake_lead_group(x.fake, 1, 0);
    start_and_await_refusals();
    fake_lead_group(x.fake, 1, 3);
    T_OK(join_writer());
    assert_int_equal(copies(), 2);
}

TEST_WITH(a_large_write_is_sent_again_only_when_its_shard_has_arrived, two_groups, tear_down)
{
    fake_lead_group(x.fake, 2, 3);
    fake_freeze(x.fake, SHARD, 2);
    start_and_await_refusals();
    fake_own(x.fake, SHARD, 2);
    T_OK(join_writer());
    assert_int_equal(copies(), 2);
}

TEST_WITH(a_large_write_follows_a_redirect_without_a_search, two_groups, tear_down)
{
    unsigned before = fake_count(x.fake, MSG_txn);
    fake_lead_group(x.fake, 1, 1);
    T_OK(put_large(0));
    assert_int_equal(fake_count(x.fake, MSG_txn), before + 2);
}

TEST_WITH(a_large_write_whose_reply_was_lost_is_executed_once, two_groups, tear_down)
{
    fake_script(x.fake, 2, EXECUTE_HANG_UP, 0);
    fake_script(x.fake, 2, HANG_UP, 0); /* the first failure is put down to an idle connection */
    T_OK(put_large(0));
    assert_int_equal(fake_executed(x.fake), 2);
}

TEST_WITH(a_follower_that_serves_reads_does_not_end_the_search, two_groups, tear_down)
{
    client_destroy(x.client);
    fixture_init_any(&x, x.fake);
    T_OK(put_key(x.client, 0, NULL));
    fake_script(x.fake, 2, NOT_LEADER, 0);
    T_OK(put_large(0));
    assert_int_equal(copies(), 2);
}

/* Such a replica refuses reads, and names itself as the leader. */
TEST_WITH(a_lone_replica_with_a_full_disk_gets_the_write_and_can_refuse_it, two_groups, tear_down)
{
    fake_lead_group(x.fake, 1, 0);
    fake_script(x.fake, 3, NOT_LEADER, 3);
    fake_script(x.fake, 3, STATUS, ERR_NO_SPACE);
    T_ERR(ERR_NO_SPACE, put_large(5000));
}

TEST_WITH(a_search_that_times_out_does_not_fail_the_write, two_groups, tear_down)
{
    fake_lead_group(x.fake, 1, 0);
    start_and_await_refusals();
    /* In steps, so that the limit of a wait does not depend on that of the search. */
    while (copies() < 2) {
        unsigned before = fake_count(x.fake, MSG_txn);
        T_EVENTUALLY(fake_count(x.fake, MSG_txn) > before);
    }
    fake_lead_group(x.fake, 1, 3);
    T_OK(join_writer());
}

TEST_WITH(the_callers_deadline_ends_the_search, two_groups, tear_down)
{
    fake_lead_group(x.fake, 1, 0);
    T_ERR(ERR_TIMEOUT, put_large(100));
}

TEST_WITH(a_write_that_is_cancelled_during_the_search_is_completed_by_the_keeper, two_groups,
          tear_down)
{
    fake_lead_group(x.fake, 1, 0);
    start_and_await_refusals();
    client_cancel_fire(&cancel);
    T_ERR(ERR_CANCELED, join_writer());
    fake_lead_group(x.fake, 1, 3);
    T_EVENTUALLY(fake_executed(x.fake) == 2);
}

TEST_WITH(the_keeper_leaves_a_hung_node_at_which_the_search_was_cancelled, two_groups, tear_down)
{
    unsigned before = fake_count(x.fake, MSG_txn);
    fake_lead_group(x.fake, 1, 0);
    fake_script(x.fake, 3, HOLD, 0);
    assert_int_equal(pthread_create(&writer, NULL, writer_main, NULL), 0);
    T_EVENTUALLY(fake_count(x.fake, MSG_txn) >= before + 2); /* the write at n2, the read at n3 */
    fake_hang(x.fake, 3, true);
    client_cancel_fire(&cancel);
    T_ERR(ERR_CANCELED, join_writer());
    fake_lead_group(x.fake, 1, 1);
    T_EVENTUALLY(fake_executed(x.fake) == 2);
    fake_hang(x.fake, 3, false);
}

TEST_WITH(writes_that_were_started_together_follow_the_one_that_has_searched, two_groups, tear_down)
{
    struct txn t[4] = {0};
    fake_stop(x.fake, 2);
    client_destroy(x.client); /* the next one has no connection on which a write could go out */
    fixture_init(&x, x.fake);
    fake_lead_group(x.fake, 1, 3);
    T_OK(put_key(x.client, 0, NULL));
    leader_learn(&x.client->groups[client_group(x.client, SHARD)], 2);
    for (size_t i = 0; i < ARRAY_LEN(t); i++) {
        txn_put(&t[i], a_key(), bytes_of(value, sizeof(value)));
        T_OK(txn_start(x.client, &t[i]));
    }
    for (size_t i = 0; i < ARRAY_LEN(t); i++) {
        T_OK(txn_wait(x.client, &t[i], 0, NULL));
        txn_finish(&t[i]);
        T_EVENTUALLY(fake_executed(x.fake) == 2 + ARRAY_LEN(t));
    }
}

TEST_WITH(a_leader_that_is_too_busy_for_the_read_gets_the_write, two_groups, tear_down)
{
    unsigned before = fake_count(x.fake, MSG_txn);
    fake_script(x.fake, 2, NOT_LEADER, 0);
    fake_lead_group(x.fake, 1, 3);
    fake_script(x.fake, 3, STATUS, ERR_BUSY);
    T_OK(put_large(0));
    assert_int_equal(fake_count(x.fake, MSG_txn), before + 3);
}

TEST_WITH(a_quick_read_does_not_shorten_the_attempts_at_a_node_with_slow_writes, two_groups,
          tear_down)
{
    struct slowness *n3 = &x.client->nodes[pool_find(x.client, 3)].slowness;
    slowness_timed_out(n3, ATTEMPT_MS);
    fake_script(x.fake, 2, NOT_LEADER, 0);
    fake_lead_group(x.fake, 1, 3);
    fake_script(x.fake, 3, ANSWER, 0);
    fake_script(x.fake, 3, HOLD, 0);
    assert_int_equal(pthread_create(&writer, NULL, writer_main, NULL), 0);
    T_EVENTUALLY(copies() == 2);
    unsigned limit_ms = slowness_deadline_ms(n3, ATTEMPT_MS);
    fake_release(x.fake);
    T_OK(join_writer());
    assert_int_equal(limit_ms, 2 * ATTEMPT_MS);
}

T_MAIN()
