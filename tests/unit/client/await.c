/* SPDX-License-Identifier: Apache-2.0 */
/* When a wait ends (await.h). The linker gives it a clock that only pauses advance. */
#include "cluster/client/await.h"

#include <glib.h>
#include "cluster/base/clock.h"
#include "tests/lib/t.h"

#define SECOND_US 1000000
#define SECOND_NS UINT64_C(1000000000)
#define LIMIT_S   3

static uint64_t now_ns;

typeof(clock_mono_ns) __wrap_clock_mono_ns;
typeof(g_usleep) __wrap_g_usleep;

uint64_t __wrap_clock_mono_ns(void)
{
    return now_ns;
}

void __wrap_g_usleep(gulong us)
{
    now_ns += us * UINT64_C(1000);
}

TEST(before_the_deadline_a_loop_pauses_and_goes_on)
{
    now_ns = 0;
    assert_true(await_again(1, SECOND_US));
    assert_int_equal(now_ns, SECOND_NS);
}

TEST(at_the_deadline_a_loop_ends_without_a_pause)
{
    now_ns = SECOND_NS;
    assert_false(await_again(SECOND_NS, SECOND_US));
    assert_int_equal(now_ns, SECOND_NS);
}

/* Work that stalls, except in one second. */
struct work {
    uint64_t event_s;
    int event;
    unsigned last_chances;
};

static int step(void *ctx, bool last_chance, struct errmsg *msg UNUSED)
{
    struct work *w = ctx;
    w->last_chances += last_chance;
    return now_ns == w->event_s * SECOND_NS ? w->event : AWAIT_STALLED;
}

static int await_work(struct work *w)
{
    now_ns = 0;
    return await(step, w, LIMIT_S, SECOND_US, NULL);
}

TEST(work_that_is_done_costs_no_pause)
{
    assert_int_equal(await_work(&(struct work){0, AWAIT_DONE}), AWAIT_DONE);
    assert_int_equal(now_ns, 0);
}

TEST(an_error_ends_the_wait_at_once)
{
    assert_int_equal(await_work(&(struct work){1, -ERR_NO_SPACE}), -ERR_NO_SPACE);
    assert_int_equal(now_ns, SECOND_NS);
}

TEST(a_stall_ends_the_wait_at_the_limit_after_one_last_chance)
{
    struct work w = {0, AWAIT_STALLED};
    assert_int_equal(await_work(&w), AWAIT_STALLED);
    assert_int_equal(now_ns, LIMIT_S * SECOND_NS);
    assert_int_equal(w.last_chances, 1);
}

TEST(progress_restarts_the_limit_even_at_the_last_chance)
{
    assert_int_equal(await_work(&(struct work){LIMIT_S, AWAIT_ADVANCED}), AWAIT_STALLED);
    assert_int_equal(now_ns, 2 * LIMIT_S * SECOND_NS);
}

T_MAIN()
