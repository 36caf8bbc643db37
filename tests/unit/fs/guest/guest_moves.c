/* SPDX-License-Identifier: Apache-2.0 */
/* A guest's mount leaves its node for a planned stop. */
#include "tests/unit/fs/guest/failover_t.h"

static uint32_t leaving;    /* the node that the search must pass over */
static unsigned busy_turns; /* for which nodes refuse the requests of a move */

static int as_raftfsd(uint32_t node, uint32_t opcode)
{
    if (node == leaving && opcode == FUSE_GETATTR)
        return -ERR_STOPPED;
    const bool moves = opcode == GUEST_PARK || opcode == GUEST_LEAVE || opcode == GUEST_RESUME ||
                       opcode == GUEST_REOPEN;
    return moves && busy_turns && busy_turns-- % 3 ? -ERR_BUSY : 0;
}

static void move(void)
{
    leaving = relay_nodes_current(nodes);
    intercept = intercept ?: as_raftfsd;
    assert_true(relay_try_to_leave(nodes, leaving, true));
    guests_tick(servers[leaving].guests, 0);
    leaving = 0;
}

TEST_WITH(open_files_move_although_the_nodes_are_busy, set_up, tear_down)
{
    T_OK(k_write(&program, f, fh, "text"));
    busy_turns = 8;
    move();
    assert_int_equal(relay_nodes_current(nodes), 2);
    assert_string_equal(k_read(&program, f, fh), "text");
}

T_MAIN()
