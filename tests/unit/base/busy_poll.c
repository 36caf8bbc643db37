/* SPDX-License-Identifier: Apache-2.0 */
/* When polling pays; the test is the clock and the scheduler. */
#include "cluster/base/net/busy_poll.h"

#include <sched.h>
#include <sys/eventfd.h>
#include <unistd.h>
#include "cluster/base/clock.h"
#include "tests/lib/t.h"

#define US     UINT64_C(1000)
#define WINDOW (100 * US)
#define NEVER  UINT64_MAX

static uint64_t now_ns = 1, yield_ns, event_ns;
static int event;

uint64_t clock_mono_ns(void)
{
    return now_ns;
}

int sched_yield(void)
{
    now_ns += yield_ns;
    return now_ns >= event_ns ? eventfd_write(event, 1) : 0;
}

/* The event comes after so long, and others have the processor for `turn` at a time. */
static bool wait_for_event(struct busy_poll *b, uint64_t after, uint64_t turn)
{
    struct pollfd p = {.fd = event = eventfd(0, 0), .events = POLLIN};

    event_ns = after == NEVER ? NEVER : now_ns + after;
    yield_ns = turn;
    assert_true(busy_poll_take(b));
    bool came = busy_poll_wait(b, &p, 1, WINDOW);
    close(event);
    return came;
}

TEST(an_event_within_the_window_ends_the_wait)
{
    struct busy_poll b = {0};
    uint64_t began = now_ns;
    assert_true(wait_for_event(&b, 20 * US, US));
    assert_int_equal(now_ns - began, 20 * US);
}

TEST(after_a_wait_in_vain_the_account_rests_fifty_times_as_long)
{
    struct busy_poll b = {0};
    assert_false(wait_for_event(&b, NEVER, US));
    now_ns += 50 * WINDOW - 1;
    assert_false(busy_poll_take(&b));
    now_ns++;
    assert_true(busy_poll_take(&b));
}

TEST(events_that_came_in_time_pay_for_a_wait_in_vain)
{
    struct busy_poll b = {0};
    for (unsigned i = 0; i < 4; i++)
        assert_true(wait_for_event(&b, 20 * US, US));
    assert_false(wait_for_event(&b, NEVER, US));
    assert_true(busy_poll_take(&b));
}

TEST(an_event_that_waited_for_the_turn_of_other_work_is_a_loss)
{
    struct busy_poll b = {0};
    assert_true(wait_for_event(&b, 20 * US, 3000 * US));
    assert_false(busy_poll_take(&b));
}

TEST(a_long_good_time_pays_for_no_long_bad_one)
{
    struct busy_poll b = {0};
    for (unsigned i = 0; i < 2000; i++)
        assert_true(wait_for_event(&b, US, US));
    for (unsigned i = 0; i < 3; i++)
        assert_true(wait_for_event(&b, US, 8000 * US));
    assert_false(busy_poll_take(&b));
}

TEST(a_process_that_stood_still_for_an_hour_polls_again_after_a_second)
{
    struct busy_poll b = {0};
    assert_true(wait_for_event(&b, US, US * 3600000000));
    now_ns += US * 1000000;
    assert_true(busy_poll_take(&b));
}

TEST(one_thread_at_a_time_has_an_account)
{
    struct busy_poll b = {0};
    assert_true(busy_poll_take(&b));
    assert_false(busy_poll_take(&b));
}

T_MAIN()
