/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/node/shard/import_budget.h"
#include "tests/lib/t.h"

#define MS UINT64_C(1000000)

static uint64_t clock_ns;
static uint64_t read_clock(void *ctx)
{
    return clock_ns;
}

/* At its first tick, a client has just written. */
static struct node busy_node(void)
{
    clock_ns = 1000 * MS;
    return (struct node){.env.mono_ns = read_clock, .now = 1, .written_at = 1};
}

static const struct import *const one = (const void *)"one", *const other = (const void *)"other";

/* So many pieces, of so many ms each, may be asked for before the next tick. */
static unsigned pieces(struct node *n, unsigned ms, bool catches_up)
{
    unsigned count = 0;
    for (unsigned left = TICK_MS; left > 0 && budget_may_go(n, one, catches_up); count++) {
        clock_ns += MIN(ms, left) * MS;
        left -= MIN(ms, left);
    }
    return count;
}

TEST(shards_come_one_after_another)
{
    struct node n = busy_node();
    assert_true(budget_may_go(&n, one, false));
    assert_false(budget_may_go(&n, other, false));
    budget_end(&n, other); /* which has no turn */
    assert_false(budget_may_go(&n, other, false));
    budget_end(&n, one);
    assert_true(budget_may_go(&n, other, false));
}

TEST(while_clients_write_copying_has_a_third_of_the_tick)
{
    struct node n = busy_node();
    assert_int_equal(pieces(&n, 1, false), 6);
    n.now++;
    assert_int_equal(pieces(&n, 2, false), 3);
    n.now++;
    assert_int_equal(pieces(&n, 5, false), 1);
}

TEST(a_piece_that_takes_long_goes_each_tick_all_the_same)
{
    struct node n = busy_node();
    assert_int_equal(pieces(&n, 15, false), 1);
    n.now++;
    assert_int_equal(pieces(&n, 30, false), 1);
    n.now++;
    assert_int_equal(pieces(&n, 30, false), 1);
}

TEST(where_nobody_writes_it_has_all_the_time)
{
    struct node n = busy_node();
    n.written_at = 0;
    assert_int_equal(pieces(&n, 1, false), TICK_MS);
    n.written_at = 1;
    n.now = 1000;
    assert_int_equal(pieces(&n, 1, false), TICK_MS);
}

TEST(so_it_has_when_it_catches_up_with_writers)
{
    struct node n = busy_node();
    assert_int_equal(pieces(&n, 1, true), TICK_MS);
}

T_MAIN(T(shards_come_one_after_another), T(while_clients_write_copying_has_a_third_of_the_tick),
       T(a_piece_that_takes_long_goes_each_tick_all_the_same),
       T(where_nobody_writes_it_has_all_the_time), T(so_it_has_when_it_catches_up_with_writers))
