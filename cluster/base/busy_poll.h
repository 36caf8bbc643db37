/* SPDX-License-Identifier: Apache-2.0 */
/*
 * busy_poll.h - waits for a descriptor without sleeping, for a moment, as long as that pays.
 *
 * To wake a processor that has gone idle takes 10 to 50 us, which is longer than most requests take.
 * A thread that expects an event soon saves this time if it asks again and again. Meanwhile it yields
 * to every other thread that can run.
 *
 * That does not pay where events come late, or where the processors have other work: a thread that
 * has yielded waits for its turn, and one that slept would not. So an account is kept. Each event
 * that came in time earns a wake-up, and each wait in vain costs what it took. An overdrawn account
 * rests for BUSY_POLL_REST times as long as it has lost.
 *
 * Threads: any. One at a time polls for an account.
 */
#pragma once

#include <poll.h>
#include "cluster/base/defs.h"

#define BUSY_POLL_GAIN_NS   INT64_C(30000)
#define BUSY_POLL_CREDIT_NS INT64_C(20000000) /* the most that an account can save up */
#define BUSY_POLL_REST      50

/* An account. It begins as zeroes. */
struct busy_poll {
    bool taken; /* atomic; the others are for the thread that has set it */
    int64_t credit_ns;
    uint64_t rests_until_ns;
};

/* False: the account rests, or another thread has it. Else busy_poll_wait must follow. */
NODISCARD bool busy_poll_take(struct busy_poll *b);
/* Polls for about window_ns at most, and gives the account back. Whether fds have events, which are
 * in their `revents` as after poll(2). */
bool busy_poll_wait(struct busy_poll *b, struct pollfd *fds, nfds_t n, uint64_t window_ns);
