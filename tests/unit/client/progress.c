/* SPDX-License-Identifier: Apache-2.0 */
/* What counts as the progress of a large call. The test stands in for a slow link, on which bytes always move. */
#include "cluster/base/progress.h"

#include "tests/unit/client/fixture.h"

#define LOOKS 2 /* at the link, before the node answers */

static struct fixture x;
static progress_counter progress;
static uint64_t looks;
static unsigned arrivals; /* of transactions, once the node holds the write */
static bool has_advanced;

uint64_t __wrap_tcp_backlog_position(int fd);
uint64_t __wrap_tcp_backlog_position(int fd UNUSED)
{
    if (fake_count(x.fake, MSG_txn) < arrivals)
        return 0;
    if (++looks == LOOKS)
        has_advanced = progress > 0;
    if (looks >= LOOKS)
        fake_release(x.fake);
    return looks;
}

static int set_up(void **state UNUSED)
{
    fixture_init(&x, fake_create(2));
    T_OK(put_key(x.client, 0, NULL));
    progress = looks = 0;
    return 0;
}

static int tear_down(void **state UNUSED)
{
    fixture_finish(&x);
    return 0;
}

static bool advances_on_its_way_to(uint32_t node, unsigned refusals)
{
    static const uint8_t value[KIB(128)];
    struct txn t CLEANUP(txn_finish) = {0};

    arrivals = fake_count(x.fake, MSG_txn) + refusals + 1;
    fake_script(x.fake, node, HOLD, 0);
    txn_put(&t, a_key(), bytes_of(value, sizeof(value)));
    (void)progress_count_in(&progress);
    T_OK(txn_run(x.client, &t, 0, NULL));
    (void)progress_count_in(NULL);
    return has_advanced;
}

TEST_WITH(a_write_advances_while_its_bytes_move, set_up, tear_down)
{
    assert_true(advances_on_its_way_to(1, 0));
}

TEST_WITH(a_write_advances_on_its_way_to_a_new_leader, set_up, tear_down)
{
    fake_lead(x.fake, 2);
    assert_true(advances_on_its_way_to(2, 1));
}

TEST_WITH(a_write_that_a_node_has_refused_does_not_advance_on_its_way_there_again, set_up,
          tear_down)
{
    fake_script(x.fake, 1, STATUS, ERR_BUSY);
    assert_false(advances_on_its_way_to(1, 1));
}

TEST_WITH(a_write_advances_after_its_connections_have_broken, set_up, tear_down)
{
    fake_script(x.fake, 1, HANG_UP, 0); /* of an old connection, which is no failure of the node */
    fake_script(x.fake, 1, HANG_UP, 0);
    fake_script(x.fake, 1, ANSWER, 0); /* the search for the leader, which also asks node 2 */
    assert_true(advances_on_its_way_to(1, 4));
}

static int ask_held_node(void)
{
    struct buf *reply CLEANUP(buf_unref) = NULL;
    unsigned type;

    fake_script(x.fake, 1, HOLD, 0);
    return client_ask_node(x.client, 1, MSG_node_status, bytes_of("", 1), 50, &type, &reply);
}

TEST_WITH(a_question_outlasts_its_time_out_while_its_bytes_move, set_up, tear_down)
{
    arrivals = 0;
    T_OK(ask_held_node());
}

TEST_WITH(a_question_times_out_if_no_bytes_move, set_up, tear_down)
{
    arrivals = UINT_MAX;
    T_ERR(ERR_TIMEOUT, ask_held_node());
}

T_MAIN()
