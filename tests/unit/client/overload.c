/* SPDX-License-Identifier: Apache-2.0 */
/* Nodes that are slow get no more connections and requests than others, and hide no failover. */
#include "cluster/client/impl.h"
#include "tests/unit/client/fixture.h"

#define BRIEF_MS 30

static struct fixture x;

static int tear_down(void **state UNUSED)
{
    fixture_finish(&x);
    return 0;
}

static void connect_to(struct fake *fake)
{
    fixture_init(&x, fake);
    T_OK(get_key(x.client, 0, NULL));
}

static void read_in_vain(void)
{
    fake_hang(x.fake, 1, true);
    for (unsigned i = 0; i < 5; i++)
        T_ERR(ERR_TIMEOUT, get_key(x.client, BRIEF_MS, NULL));
    fake_hang(x.fake, 1, false);
}

/* A request to the leader whose attempts time out quickly. */
static struct client_call *brief_call(void)
{
    struct client_call *call = call_create(x.client, MSG_session_reply);
    call->attempt_ms = BRIEF_MS;
    FRAME(&call->frame, session_list, call->ticket.id, &(struct msg_session_list){0});
    return call;
}

TEST_WITH(a_handshake_that_times_out_is_continued_by_the_next_call, NULL, tear_down)
{
    fixture_init(&x, fake_create_tls(1));
    read_in_vain();
    T_OK(get_key(x.client, 0, NULL));
    assert_int_equal(fake_accepted(x.fake, 1), 1);
}

TEST_WITH(a_call_that_times_out_leaves_its_connection_open, NULL, tear_down)
{
    connect_to(fake_create_tls(1));
    read_in_vain();
    T_OK(get_key(x.client, 0, NULL));
    assert_int_equal(fake_accepted(x.fake, 1), 1);
}

TEST_WITH(a_silent_connection_gets_one_ping_and_no_more_requests, NULL, tear_down)
{
    connect_to(fake_create(1));
    read_in_vain();
    T_OK(get_key(x.client, 0, NULL));
    assert_int_equal(fake_count(x.fake, MSG_txn), 3);
    assert_int_equal(fake_count(x.fake, MSG_locate), 1);
}

TEST_WITH(a_parked_connection_of_a_restarted_node_is_replaced, NULL, tear_down)
{
    connect_to(fake_create_tls(1));
    read_in_vain();
    fake_restart(x.fake, 1);
    T_OK(client_learn_nodes(x.client, 1, NULL));
}

TEST_WITH(late_replies_reach_no_other_call_and_use_up_no_connection, NULL, tear_down)
{
    connect_to(fake_create(1));
    for (unsigned i = 0; i < 2 * MUX_CALLS_MAX; i++) {
        struct client_call *call = brief_call();
        call->attempt_ms = ATTEMPT_MS;
        call->kind = CALL_SMALL;
        call_send(x.client, call, 0, NULL);
        call_destroy(call);
        T_OK(get_key(x.client, 0, NULL));
    }
    assert_int_equal(fake_accepted(x.fake, 1), 1);
}

TEST_WITH(a_small_call_does_not_wait_behind_the_late_reply_to_a_large_one, NULL, tear_down)
{
    connect_to(fake_create(1));
    struct client_call *call = brief_call();
    call->attempt_ms = ATTEMPT_MS;
    call_send(x.client, call, 0, NULL);
    call_destroy(call);
    T_OK(get_key(x.client, 0, NULL));
    assert_int_equal(fake_accepted(x.fake, 1), 2);
}

TEST_WITH(a_write_that_is_repeated_on_its_connection_is_executed_once, NULL, tear_down)
{
    connect_to(fake_create(1));
    T_OK(put_key(x.client, 0, NULL));
    fake_script(x.fake, 1, HOLD, 0);
    T_OK(put_key(x.client, 0, NULL));
    fake_release(x.fake);
    T_OK(put_key(x.client, 0, NULL));
    assert_int_equal(fake_executed(x.fake), 3);
    assert_int_equal(fake_accepted(x.fake, 1), 1);
}

TEST_WITH(each_attempt_waits_twice_as_long_as_the_one_before, NULL, tear_down)
{
    connect_to(fake_create(1));
    for (unsigned i = 0; i < 32; i++)
        fake_script(x.fake, 1, EXECUTE_SILENT, 0);
    struct client_call *call CLEANUP(call_destroy) = brief_call();
    T_ERR(ERR_TIMEOUT, call_run(x.client, call, deadline_in(UINT64_C(31) * BRIEF_MS), NULL));
    assert_in_range(fake_count(x.fake, MSG_session_list), 0, 5);
}

TEST_WITH(quick_replies_shorten_the_deadline_again, NULL, tear_down)
{
    connect_to(fake_create(1));
    struct slowness *s = &x.client->nodes[0].slowness;
    slowness_timed_out(s, SLOW_DEADLINE_MAX_MS);
    T_EVENTUALLY(get_key(x.client, 0, NULL) == 0 &&
                 slowness_deadline_ms(s, ATTEMPT_MS) == ATTEMPT_MS);
}

TEST_WITH(a_slow_leader_that_is_replaced_is_left_before_the_long_deadline, NULL, tear_down)
{
    connect_to(fake_create(3));
    slowness_timed_out(&x.client->nodes[0].slowness, SLOW_DEADLINE_MAX_MS);
    fake_hang(x.fake, 1, true);
    fake_lead(x.fake, 2);
    struct client_call *call CLEANUP(call_destroy) = brief_call();
    call->went_by_word = true;
    T_OK(call_run(x.client, call, 0, NULL));
    assert_int_equal(call->failed & 1, 0);
}

TEST_WITH(a_start_that_gives_up_on_a_silent_node_leaves_the_request_to_the_wait, NULL, tear_down)
{
    struct txn t CLEANUP(txn_finish) = {.start_ms = BRIEF_MS};
    fixture_init(&x, fake_create_tls(1));
    fake_hang(x.fake, 1, true);
    txn_get(&t, a_key());
    T_OK(txn_start(x.client, &t));
    fake_hang(x.fake, 1, false);
    T_OK(txn_wait(x.client, &t, 0, NULL));
    assert_int_equal(fake_count(x.fake, MSG_txn), 1);
}

T_MAIN()
