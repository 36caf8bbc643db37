/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/base/thread.h"

#include <errno.h>
#include <signal.h>

int thread_start_masked(pthread_t *ret, void *(*run)(void *), void *arg)
{
    pthread_t detached;
    pthread_attr_t attr;
    sigset_t all, old;
    sigfillset(&all);
    sigdelset(&all, SIGSEGV); /* or a sanitizer could not report the thread's own fault */
    pthread_attr_init(&attr);
    pthread_attr_setdetachstate(&attr, ret ? PTHREAD_CREATE_JOINABLE : PTHREAD_CREATE_DETACHED);
    pthread_sigmask(SIG_SETMASK, &all, &old);
    int no = pthread_create(ret ? ret : &detached, &attr, run, arg);
    pthread_sigmask(SIG_SETMASK, &old, NULL);
    pthread_attr_destroy(&attr);
    return -no;
}

bool cond_wait_until(pthread_cond_t *cond, pthread_mutex_t *lock, uint64_t until_ns)
{
    const struct timespec until = clock_timespec(until_ns);
    return pthread_cond_clockwait(cond, lock, CLOCK_MONOTONIC, &until) != ETIMEDOUT;
}
