/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/base/periodic.h"

#include "tests/lib/t.h"

#define HOUR_MS 3600000

struct counter {
    struct periodic thread;
    unsigned interval_ms;
    _Atomic unsigned calls;
    bool wakes_itself; /* during its first call */
};

static unsigned count(void *counter)
{
    struct counter *c = counter;

    if (++c->calls == 1 && c->wakes_itself)
        periodic_wake(&c->thread);
    return c->interval_ms;
}

TEST(the_function_is_called_again_after_the_interval_that_it_returns)
{
    struct counter c = {.interval_ms = 1};

    T_OK(periodic_start(&c.thread, count, &c, 0));
    T_EVENTUALLY(c.calls >= 3);
    periodic_stop(&c.thread);
}

TEST(an_idle_thread_makes_one_call_for_each_wake_up)
{
    struct counter c = {.interval_ms = PERIODIC_IDLE};

    T_OK(periodic_start(&c.thread, count, &c, PERIODIC_IDLE));
    for (unsigned i = 1; i <= 100; i++) {
        periodic_wake(&c.thread);
        T_EVENTUALLY(c.calls >= i);
    }
    periodic_stop(&c.thread);
    assert_int_equal(c.calls, 100);
}

TEST(a_wake_up_during_a_call_is_not_lost)
{
    struct counter c = {.interval_ms = HOUR_MS, .wakes_itself = true};

    T_OK(periodic_start(&c.thread, count, &c, 0));
    T_EVENTUALLY(c.calls == 2);
    periodic_stop(&c.thread);
}

TEST(stopping_ends_the_interval_without_a_call)
{
    struct counter c = {0};

    T_OK(periodic_start(&c.thread, count, &c, HOUR_MS));
    periodic_stop(&c.thread);
    assert_int_equal(c.calls, 0);
}

T_MAIN()
