/* SPDX-License-Identifier: Apache-2.0 */
/* A client that goes on with the session of another, from a copy of its journal. The first one stays silent. */
#include "cluster/client/session_adopt.h"

#include "tests/unit/client/setup.h"

static struct client_journal first, second;
static struct client *successor;

static int set_up(void **state)
{
    first = (struct client_journal){0};
    (void)one_node(state);
    T_OK(client_adopt(x.client, &first));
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
    T_OK(client_create(&(struct client_options){.conf = fake_conf(x.fake)}, &successor, NULL));
    T_OK(client_adopt(successor, &second));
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

T_MAIN()
