/* SPDX-License-Identifier: Apache-2.0 */
/* When a wait for moves ends (moves_await.h). */
#include "cluster/ctl/placement/moves_await.h"
#include "tests/lib/t.h"

static int next_state(void *arg, bool last_chance, struct errmsg *msg)
{
    const int **states = arg;
    return *(*states)++;
}

/* The first look returns `first`, and the second finds the moves done. */
static int await_after(int first, unsigned patience_s)
{
    const int states[] = {first, MOVES_DONE}, *next = states;
    struct errmsg msg = {""};
    return moves_await(next_state, &next, patience_s, &msg);
}

TEST(moves_that_advance_outlast_the_patience)
{
    assert_int_equal(await_after(MOVES_ADVANCED, 0), MOVES_DONE);
}

TEST(a_stall_ends_the_wait_only_after_the_patience)
{
    assert_int_equal(await_after(MOVES_STALLED, 3600), MOVES_DONE);
    assert_int_equal(await_after(MOVES_STALLED, 0), MOVES_STALLED);
}

TEST(an_error_ends_the_wait_at_once)
{
    assert_int_equal(await_after(-ERR_NO_SPACE, 3600), -ERR_NO_SPACE);
}

T_MAIN()
