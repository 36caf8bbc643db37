/* SPDX-License-Identifier: Apache-2.0 */
/*
 * busy_poll.h - briefly polls for an event without sleeping, as long as that saves time.
 *
 * Waking an idle processor takes 10 to 50 us, which is longer than most requests take. A thread that
 * expects an event soon avoids this latency by spinning. While it polls a descriptor, it yields to
 * every runnable thread.
 *
 * Spinning loses if events come late, or if the processors are busy: a thread that has yielded waits
 * for its turn, whereas a sleeping one is scheduled at once. So gains and losses are tracked. An
 * event within the window saves BUSY_POLL_GAIN_NS, and a timeout wastes its whole duration. If
 * polling wastes more time than it saves, it pauses for BUSY_POLL_REST times the excess.
 *
 * Threads: any. Only one at a time polls with a given `struct busy_poll`.
 */
#pragma once

#include <poll.h>
#include "cluster/base/defs.h"

#define BUSY_POLL_GAIN_NS   INT64_C(30000)
#define BUSY_POLL_CREDIT_NS INT64_C(20000000) /* the most saved time that is remembered */
#define BUSY_POLL_REST      50

/* The balance of saved and wasted time. Initialize it with zeroes. */
struct busy_poll {
    bool taken; /* atomic; the thread that has set it owns the other fields */
    int64_t credit_ns;
    uint64_t rests_until_ns;
};

/* False: polling is paused, or another thread polls. Otherwise one of the calls below must follow. */
NODISCARD bool busy_poll_take(struct busy_poll *b);
/* Polls for at most about window_ns, and releases `b`. Returns whether fds have events, which are in
 * their `revents` as after poll(2). */
bool busy_poll_wait(struct busy_poll *b, struct pollfd *fds, nfds_t n, uint64_t window_ns);
/* The same for an attempt that has just failed, and will succeed without the help of another thread. So this does not
 * yield. Returns whether it has succeeded. */
typedef bool busy_poll_fn(void *arg);
bool busy_poll_retry(struct busy_poll *b, busy_poll_fn *attempt, void *arg, uint64_t window_ns);
