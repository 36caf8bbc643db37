/* SPDX-License-Identifier: Apache-2.0 */
/*
 * delay_window.h - a bound on the bytes in flight that keeps their queueing delay near a target.
 *
 * The *base* is what a transfer takes without a queue: the least time of the last 10 to 20 s. The window
 * grows while transfers take less than base + target, and shrinks while they take more. It at most doubles
 * or halves in a round trip. So it follows whichever link, disk or processor is the limit.
 *
 * Under lasting load that least time takes in the queues of other senders, who would push each other up
 * without end. So the base stays within 100 ms of the *floor*, the least time since the load began.
 *
 * Pure: the caller tells the time, and does the locking.
 */
#pragma once

#include <stdint.h>

/* The owner sets the first four fields, and zeroes the others. */
struct delay_window {
    uint64_t size, least, most; /* bytes; least <= size <= most */
    uint64_t target_ns;
    uint64_t period;
    uint64_t least_ns[2]; /* in this period and the one before; 0: no transfer has ended */
    uint64_t floor_ns;    /* the least since the last period without transfers */
};

/* May another transfer begin, beside `in_flight` bytes? One always may. */
static inline bool delay_window_is_open(const struct delay_window *w, uint64_t in_flight)
{
    return in_flight == 0 || in_flight < w->size;
}

/* A transfer of `bytes` has ended well. in_flight: when it began, with itself. */
void delay_window_sample(struct delay_window *w, uint64_t bytes, uint64_t in_flight,
                         uint64_t began_ns, uint64_t now_ns);
/* The last transfer met no queue that the owner knows of. So the path itself may have become slower, and
 * the floor rises to the least recent time, but not beyond a second. */
void delay_window_raise_floor(struct delay_window *w);
/* The next transfer to end is known to have met no queue, and so sets the base. */
void delay_window_forget_base(struct delay_window *w);
