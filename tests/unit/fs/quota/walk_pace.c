/* SPDX-License-Identifier: Apache-2.0 */
/* A quota's walk uses more threads while its commits stay fast, and gives way when they queue. */
#include "fs/quota/walk_pace.h"

#include "tests/lib/t.h"

#define MS   UINT64_C(1000000)
#define FAST (2 * MS)
#define SLOW (10 * MS)

static struct walk_pace pace;

static uint64_t commit(uint64_t took_ns)
{
    return walk_pace_note_commit(&pace, 1, took_ns);
}

static void begin_with_window(unsigned window)
{
    walk_pace_init(&pace);
    while (pace.window < window)
        assert_int_equal(commit(FAST), 0);
}

TEST(fast_commits_add_threads_up_to_the_limit)
{
    begin_with_window(WALK_WINDOW_MAX);
    (void)commit(FAST);
    assert_int_equal(pace.window, WALK_WINDOW_MAX);
}

TEST(a_slow_commit_stops_one_thread_and_none_rests)
{
    begin_with_window(8);
    assert_int_equal(commit(SLOW), 0);
    assert_int_equal(pace.window, 7);
}

TEST(the_last_two_threads_rest_twice_as_long_as_a_slow_commit_took)
{
    begin_with_window(WALK_WINDOW_MIN + 1);
    (void)commit(SLOW);
    assert_int_equal(commit(SLOW), 2 * SLOW);
    assert_int_equal(pace.window, WALK_WINDOW_MIN);
}

TEST(an_outage_is_not_followed_by_a_long_rest)
{
    begin_with_window(WALK_WINDOW_MIN + 1);
    (void)commit(SLOW);
    assert_int_equal(commit(60000 * MS), 250 * MS);
}

TEST(a_fast_commit_ends_the_resting)
{
    begin_with_window(WALK_WINDOW_MIN + 1);
    (void)commit(SLOW);
    assert_int_equal(commit(FAST), 0);
    assert_int_equal(pace.window, WALK_WINDOW_MIN + 1);
}

TEST(a_distant_leader_is_not_compared_with_a_near_one)
{
    begin_with_window(8);
    (void)walk_pace_note_commit(&pace, 2, SLOW);
    assert_int_equal(pace.window, 9);
}

T_MAIN()
