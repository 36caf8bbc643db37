/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/base/net/busy_poll.h"

#include <sched.h>
#include "cluster/base/clock.h"

static void give_back(struct busy_poll *b)
{
    __atomic_clear(&b->taken, __ATOMIC_RELEASE);
}

bool busy_poll_take(struct busy_poll *b)
{
    if (__atomic_test_and_set(&b->taken, __ATOMIC_ACQUIRE))
        return false;
    if (clock_mono_ns() >= b->rests_until_ns)
        return true;
    give_back(b);
    return false;
}

static void earn(struct busy_poll *b)
{
    b->credit_ns = MIN(b->credit_ns + BUSY_POLL_GAIN_NS, BUSY_POLL_CREDIT_NS);
}

/* A process that stood still for long has not lost all that time by polling. */
static void lose(struct busy_poll *b, uint64_t lost_ns, uint64_t now_ns)
{
    b->credit_ns -= (int64_t)MIN(lost_ns, (uint64_t)BUSY_POLL_CREDIT_NS);
    if (b->credit_ns >= 0)
        return;
    b->rests_until_ns = now_ns + (uint64_t)-b->credit_ns * BUSY_POLL_REST;
    b->credit_ns = 0;
}

static bool spin(struct busy_poll *b, busy_poll_fn *attempt, void *arg, uint64_t window_ns,
                 bool yields)
{
    uint64_t began_ns = clock_mono_ns(), now_ns = began_ns;
    bool ready;

    while (!(ready = attempt(arg)) && now_ns - began_ns < window_ns) {
        if (yields)
            (void)sched_yield();
        now_ns = clock_mono_ns();
    }
    if (now_ns - began_ns >= window_ns)
        lose(b, now_ns - began_ns, now_ns);
    else if (now_ns > began_ns || !yields) /* what was there at once would have needed no wake-up */
        earn(b);
    give_back(b);
    return ready;
}

struct descriptors {
    struct pollfd *fds;
    nfds_t n;
};

static bool have_events(void *descriptors)
{
    const struct descriptors *d = descriptors;

    return poll(d->fds, d->n, 0) > 0;
}

bool busy_poll_wait(struct busy_poll *b, struct pollfd *fds, nfds_t n, uint64_t window_ns)
{
    return spin(b, have_events, &(struct descriptors){fds, n}, window_ns, true);
}

bool busy_poll_retry(struct busy_poll *b, busy_poll_fn *attempt, void *arg, uint64_t window_ns)
{
    return spin(b, attempt, arg, window_ns, false);
}
