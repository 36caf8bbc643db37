/* SPDX-License-Identifier: Apache-2.0 */
/* A client that goes on with the session of another, from a copy of its journal. The first one stays silent. */
#include "cluster/client/session_adopt.h"

#include "tests/unit/client/setup.h"

static struct client_journal first, second;
static struct batch_receipts first_batches, second_batches;
static struct receipt receipt, inherited;
static struct client *successor;

static int set_up(void **state)
{
    first = (struct client_journal){0};
    first_batches = (struct batch_receipts){0};
    receipt = (struct receipt){0};
    (void)one_node(state);
    T_OK(client_adopt(x.client, &first, &first_batches, NULL, 0));
    return put_key(x.client, 0, NULL);
}

static int tear_down_both(void **state)
{
    client_destroy(successor);
    return tear_down(state);
}

static void adopt(void)
{
    second = first;
    second_batches = first_batches;
    inherited = receipt;
    T_OK(client_create(&(struct client_options){.conf = fake_conf(x.fake)}, &successor, NULL));
    T_OK(client_adopt(successor, &second, &second_batches, (struct receipt *[]){&inherited}, 1));
}

TEST_WITH(the_session_and_its_numbers_go_on, set_up, tear_down_both)
{
    adopt();
    T_OK(put_key(successor, 0, NULL));
    assert_int_equal(client_session(successor), client_session(x.client));
    assert_int_equal(fake_count(x.fake, MSG_txn), 2);
    assert_int_equal(fake_executed(x.fake), 2);
}

TEST_WITH(an_unanswered_write_is_acknowledged_so_that_it_cannot_be_applied_later, set_up,
          tear_down_both)
{
    struct txn t CLEANUP(txn_finish) = {0};
    fake_script(x.fake, 1, HOLD, 0);
    txn_put(&t, a_key(), BYTES_NONE);
    T_OK(txn_start(x.client, &t));
    T_EVENTUALLY(fake_count(x.fake, MSG_txn) == 2);
    fake_script(x.fake, 1, STATUS_REPLY, ERR_FAILED);
    adopt();
    assert_int_equal(fake_count(x.fake, MSG_txn), 3);
    assert_true(fake_seen(x.fake, MSG_txn, 2).acked_below > fake_seen(x.fake, MSG_txn, 1).seq);
    fake_release(x.fake);
    (void)!txn_wait(x.client, &t, 0, NULL);
}

TEST_WITH(a_session_that_has_ended_is_lost_and_leaves_nothing_in_the_journal, set_up,
          tear_down_both)
{
    first.shards[1].epoch = 5;
    fake_expire(x.fake);
    adopt();
    assert_int_equal(client_session(successor), 0);
    T_OK(client_new_session(successor));
    assert_int_equal(second.session, client_session(successor));
    assert_int_equal(second.shards[1].epoch, 0);
}

/* --- receipts --- */

static void put_with(struct txn t)
{
    txn_put(&t, a_key(), BYTES_NONE);
    T_OK(txn_run(x.client, &t, 0, NULL));
    txn_finish(&t);
}

/* The first process dies while t has no answer. The successor's first request gets `status`. */
static void adopt_during(struct txn t, unsigned status)
{
    const unsigned before = fake_count(x.fake, MSG_txn);
    fake_script(x.fake, 1, HOLD, 0);
    txn_put(&t, a_key(), BYTES_NONE);
    T_OK(txn_start(x.client, &t));
    T_EVENTUALLY(fake_count(x.fake, MSG_txn) == before + 1);
    fake_script(x.fake, 1, ANSWER, 1); /* the keepalive */
    fake_script(x.fake, 1, STATUS_REPLY, status);
    fake_script(x.fake, 1, STATUS_REPLY, ERR_FAILED); /* the fence */
    adopt();
    assert_int_equal(fake_seen(x.fake, MSG_txn, before + 1).seq, t.m.seq);
    fake_release(x.fake);
    (void)!txn_wait(x.client, &t, 0, NULL);
    txn_finish(&t);
}

TEST_WITH(an_answered_write_has_its_result_in_the_receipt, set_up, tear_down_both)
{
    put_with((struct txn){.receipt = &receipt});
    adopt();
    assert_int_equal(inherited.state, RECEIPT_DONE);
    assert_int_equal(fake_count(x.fake, MSG_txn), 2);
}

TEST_WITH(the_successor_learns_that_a_write_has_succeeded, set_up, tear_down_both)
{
    adopt_during((struct txn){.receipt = &receipt}, 0);
    assert_int_equal(inherited.state, RECEIPT_DONE);
}

TEST_WITH(the_successor_learns_that_a_write_was_not_executed, set_up, tear_down_both)
{
    adopt_during((struct txn){.receipt = &receipt}, ERR_FAILED);
    assert_int_equal(inherited.state, RECEIPT_NONE);
}

TEST_WITH(a_result_that_was_released_stays_unknown, set_up, tear_down_both)
{
    adopt_during((struct txn){.receipt = &receipt}, ERR_STALE);
    assert_int_equal(inherited.state, RECEIPT_SENT);
}

TEST_WITH(it_also_learns_the_result_if_the_session_has_timed_out, set_up, tear_down_both)
{
    receipt = (struct receipt){client_session(x.client), .seq = 2, .state = RECEIPT_SENT};
    fake_script(x.fake, 1, STATUS, ERR_NO_SESSION); /* the keepalive */
    fake_script(x.fake, 1, STATUS_REPLY, 0);
    fake_script(x.fake, 1, STATUS, 0); /* it is retained */
    adopt();
    assert_int_equal(fake_count(x.fake, MSG_result_get), 1);
    assert_int_equal(inherited.state, RECEIPT_DONE);
}

TEST_WITH(a_write_in_the_unanswered_batch_has_its_result, set_up, tear_down_both)
{
    receipt = (struct receipt){.seq = 1, .state = RECEIPT_BATCHED};
    adopt_during((struct txn){.batch = 1}, 0);
    assert_int_equal(inherited.state, RECEIPT_DONE);
    assert_int_equal(second_batches.done, 0);
}

TEST_WITH(a_write_in_an_earlier_batch_has_succeeded, set_up, tear_down_both)
{
    receipt = (struct receipt){.seq = 1, .state = RECEIPT_BATCHED};
    put_with((struct txn){.batch = 1});
    adopt_during((struct txn){.batch = 2}, ERR_FAILED);
    assert_int_equal(inherited.state, RECEIPT_DONE);
}

TEST_WITH(a_write_in_an_unsent_batch_has_not, set_up, tear_down_both)
{
    receipt = (struct receipt){.seq = 2, .state = RECEIPT_BATCHED};
    put_with((struct txn){.batch = 1});
    adopt();
    assert_int_equal(inherited.state, RECEIPT_NONE);
}

T_MAIN()
