/* SPDX-License-Identifier: Apache-2.0 */
/* What the client makes of the nodes' answers about a write of an ended session. */
#include "cluster/client/outcome.h"

#include "tests/unit/client/setup.h"

/* The node answers with these statuses in turn: first for the shard, then for group 0. */
static int outcome_of(enum fake_step step, const unsigned *statuses, size_t n)
{
    struct txn t CLEANUP(txn_finish) = {.m = {.client = 1, .seq = 1}};

    txn_delete(&t, bytes_of("\0\1k", 3));
    for (size_t i = 0; i < n; i++)
        fake_script(x.fake, 1, i == n - 2 ? step : STATUS, statuses[i]);
    return txn_ask_outcome(x.client, &t, NULL);
}
#define OUTCOME(step, ...)                                                                         \
    outcome_of(step, (const unsigned[]){__VA_ARGS__},                                              \
               sizeof((const unsigned[]){__VA_ARGS__}) / sizeof(unsigned))

TEST_WITH(a_stored_success_is_delivered_once_the_owner_knows_of_the_time_out, one_node, tear_down)
{
    T_OK(OUTCOME(STATUS_REPLY, ERR_NO_SESSION, 0, 0, 0));
    assert_int_equal(fake_count(x.fake, MSG_txn), 0);
}

TEST_WITH(a_missing_result_or_a_stored_failure_has_changed_nothing, one_node, tear_down)
{
    T_ERR(ERR_NOT_FOUND, OUTCOME(STATUS, ERR_NOT_FOUND, 0));
    T_ERR(ERR_NOT_FOUND, OUTCOME(STATUS_REPLY, ERR_FAILED, 0));
}

TEST_WITH(no_answer_counts_unless_group_0_retains_the_session_afterwards, one_node, tear_down)
{
    T_ERR(ERR_NO_SESSION, OUTCOME(STATUS, ERR_NOT_FOUND, ERR_NO_SESSION));
    T_ERR(ERR_NO_SESSION, OUTCOME(STATUS_REPLY, 0, ERR_NO_SESSION));
}

TEST_WITH(a_released_or_damaged_result_is_unknown, one_node, tear_down)
{
    T_ERR(ERR_NO_SESSION, OUTCOME(STATUS, ERR_STALE, 0));
    T_ERR(ERR_NO_SESSION, OUTCOME(STATUS, ERR_CORRUPT, 0));
}

T_MAIN()
