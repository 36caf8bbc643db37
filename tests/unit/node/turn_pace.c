/* SPDX-License-Identifier: Apache-2.0 */
/* Slow clients get longer turns, but fewer (cluster/node/write/turn_pace.h). */
#include "cluster/node/write/turn_pace.h"
#include "cluster/base/limits.h"
#include "tests/lib/t.h"

#define NS_PER_MS UINT64_C(1000000)

enum { NEAR = 1, FAR, OTHER };

static struct turn_paces all;
static uint64_t now_ns;

static void begin(void)
{
    if (all.clients)
        turn_paces_finish(&all);
    turn_paces_init(&all);
}

static void note(struct turn_outcome outcome)
{
    all.used_ns = now_ns += outcome.took_ns;
    turn_pace_note(&all, outcome, now_ns);
}

/* Others wait for it. */
static void turn(uint64_t client, uint64_t ms)
{
    const uint64_t limit_ms = turn_pace_limit_ms(&all, client);
    note((struct turn_outcome){client, MIN(ms, limit_ms) * NS_PER_MS, ms > limit_ms, true});
}

static unsigned rest_ms(uint64_t client, bool row_is_busy)
{
    unsigned ms = 0;
    for (; turn_pace_readiness(&all, client, now_ns) != TURN_READY; ms++) {
        now_ns += NS_PER_MS;
        if (row_is_busy)
            all.used_ns = now_ns;
    }
    return ms;
}

TEST(only_the_time_beyond_the_fastest_client_counts)
{
    begin();
    turn(OTHER, 40);
    turn(FAR, 40);
    assert_int_equal(rest_ms(FAR, true), 0);
}

TEST(slow_clients_share_a_quarter_of_the_time)
{
    begin();
    turn(NEAR, 1);
    turn(OTHER, 41);
    turn(FAR, 41);
    assert_int_equal(rest_ms(FAR, true), 2 * 3 * 40);
}

TEST(a_rest_has_a_limit)
{
    begin();
    turn(NEAR, 1);
    for (unsigned i = 0; i < 3; i++)
        turn(FAR, 700);
    assert_int_equal(rest_ms(FAR, true), TURN_REST_MAX_MS);
}

TEST(the_limit_grows_with_the_slow_clients_or_they_would_fill_all_the_time)
{
    begin();
    for (unsigned round = 0; round < 3; round++)
        for (uint64_t client = FAR; client < FAR + 6; client++) {
            turn(NEAR, 1);
            turn(client, round == 2 ? 301 : 160);
        }
    assert_int_equal(rest_ms(FAR + 5, true), 6 * 3 * 300);
}

TEST(one_stall_among_many_slow_clients_brings_no_longer_rest)
{
    begin();
    turn(NEAR, 1);
    for (uint64_t client = FAR; client < FAR + 30; client++)
        turn(client, 10);
    turn(FAR, 250);
    assert_int_equal(rest_ms(FAR, true), TURN_REST_MAX_MS);
}

TEST(one_stall_of_a_distant_client_among_many_brings_a_bounded_rest)
{
    begin();
    for (uint64_t client = FAR; client < FAR + 30; client++) {
        turn(NEAR, 1);
        turn(client, 10);
    }
    turn(FAR, 100);
    turn(FAR, 250);
    assert_int_equal(rest_ms(FAR, true), TURN_STALL_REST_MAX_MS);
}

TEST(a_rest_ends_early_if_nobody_uses_the_row)
{
    begin();
    turn(FAR, 100);
    assert_int_equal(rest_ms(FAR, false), 100 + TICK_MS);
}

TEST(a_client_that_is_slightly_slower_only_yields)
{
    begin();
    turn(FAR, 4);
    assert_int_equal(turn_pace_readiness(&all, FAR, now_ns), TURN_YIELDS);
}

TEST(a_single_delay_brings_a_rest_only_if_it_is_long)
{
    begin();
    turn(OTHER, 1);
    turn(NEAR, 1);
    turn(NEAR, 50);
    assert_int_equal(rest_ms(NEAR, true), 0);
    turn(OTHER, 250);
    assert_int_equal(rest_ms(OTHER, true), 3 * (TURN_MIN_MS - 50));
}

TEST(a_fast_client_that_has_left_is_no_yardstick)
{
    begin();
    turn(NEAR, 1);
    for (unsigned i = 0; i < 20; i++) {
        turn(OTHER, 100);
        turn(FAR, 100);
    }
    assert_int_equal(rest_ms(FAR, true), 0);
}

TEST(a_client_that_delayed_nobody_does_not_rest)
{
    begin();
    turn(NEAR, 1);
    note((struct turn_outcome){.client = FAR, .took_ns = 100 * NS_PER_MS});
    assert_int_equal(rest_ms(FAR, true), 0);
}

TEST(an_uncontended_row_keeps_no_record)
{
    begin();
    note((struct turn_outcome){.client = FAR, .took_ns = 100 * NS_PER_MS});
    assert_true(turn_paces_expire(&all, now_ns));
}

TEST(turns_get_shorter_again_after_two_fast_ones)
{
    begin();
    turn(FAR, 150);
    turn(FAR, 1);
    assert_int_equal(turn_pace_limit_ms(&all, FAR), 300);
    turn(FAR, 1);
    assert_int_equal(turn_pace_limit_ms(&all, FAR), TURN_MIN_MS);
}

TEST(a_client_that_uses_every_other_turn_is_not_hopeless)
{
    begin();
    for (unsigned i = 0; i < 10; i++) {
        turn(FAR, i % 2 ? 900 : 500);
        assert_false(turn_pace_is_hopeless(&all, FAR));
    }
}

T_MAIN()
