/* SPDX-License-Identifier: Apache-2.0 */
/* How long a mount that wants to leave its node holds calls back for a request in flight. Time passes only while it waits. */
#include "cluster/base/clock.h"
#include "cluster/base/thread.h"
#include "tests/unit/fs/guest/failover_t.h"

#define MS_NS    UINT64_C(1000000)
#define BEGIN_MS 100000

static _Thread_local uint64_t now_ms; /* 0: the real clock */
static uint64_t answers_for_ms;       /* other requests are answered so long */

/* NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp): the linker's names */
__typeof__(clock_mono_ns) __real_clock_mono_ns, __wrap_clock_mono_ns;
__typeof__(cond_wait_until) __real_cond_wait_until, __wrap_cond_wait_until;

uint64_t __wrap_clock_mono_ns(void)
{
    return now_ms ? now_ms * MS_NS : __real_clock_mono_ns();
}

bool __wrap_cond_wait_until(pthread_cond_t *cond, pthread_mutex_t *lock, uint64_t until_ns)
{
    if (!now_ms)
        return __real_cond_wait_until(cond, lock, until_ns);
    now_ms = until_ns / MS_NS;
    nodes->answers += now_ms <= BEGIN_MS + answers_for_ms;
    return false;
}
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */

struct attempt {
    enum relay_urgency urgency;
    bool is_large; /* the request that never ends */
    uint64_t age_ms, answers_for_ms;
};

static uint64_t held_ms(struct attempt a)
{
    struct relay_ask stuck = {.small = !a.is_large,
                              .node = 1,
                              .since_ns = (BEGIN_MS - a.age_ms) * MS_NS,
                              .link.data = &stuck};

    answers_for_ms = a.answers_for_ms;
    g_queue_push_tail_link(&nodes->under_way, &stuck.link);
    now_ms = BEGIN_MS;
    const bool has_left = relay_try_to_leave(nodes, 1, a.urgency);
    const uint64_t ms = now_ms - BEGIN_MS;
    now_ms = 0;
    g_queue_unlink(&nodes->under_way, &stuck.link);
    assert_false(has_left);
    assert_int_equal(relay_nodes_current(nodes), 1);
    return ms;
}

#define QUIET_TEST(name) TEST_WITH(name, set_up, tear_down)

QUIET_TEST(a_drain_gives_up_early_on_a_stuck_request)
{
    assert_int_equal(held_ms((struct attempt){.urgency = LEAVE_GENTLY}), 3000);
    assert_int_equal(held_ms((struct attempt){.urgency = LEAVE_DRAINED}), 3000);
}

QUIET_TEST(a_stop_does_not)
{
    assert_int_equal(held_ms((struct attempt){.urgency = LEAVE_STOPPING}), 8000);
}

QUIET_TEST(answers_prolong_the_wait_up_to_its_limit)
{
    assert_int_equal(held_ms((struct attempt){.answers_for_ms = 2000}), 5000);
    assert_int_equal(held_ms((struct attempt){.answers_for_ms = 60000}), 8000);
}

QUIET_TEST(a_large_request_prolongs_only_the_first_attempt)
{
    assert_int_equal(held_ms((struct attempt){.is_large = true}), 8000);
    assert_int_equal(held_ms((struct attempt){.is_large = true, .age_ms = 8000}), 3000);
}

T_MAIN()
