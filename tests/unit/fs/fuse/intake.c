/* SPDX-License-Identifier: Apache-2.0 */
/* Workers that wait for requests; a socket is the kernel here, and a request is one byte. */
#include "fs/fuse/base/intake.h"

#include <pthread.h>
#include <signal.h>
#include <sys/socket.h>
#include <unistd.h>
#include <errno.h>
#include "tests/lib/t.h"

#define WORKERS 8

enum { ANSWER, STAY }; /* what a request wants of its worker */

static struct {
    int kernel, device;
    struct intake *in;
    pthread_t workers[WORKERS];
    _Atomic unsigned staying, ended;
} rig;

static int take(void *request)
{
    ssize_t n = read(rig.device, request, 1);

    return n < 0 ? -errno : (int)n;
}

static void *work(void *arg UNUSED)
{
    char request;
    sigset_t all;

    ASSERT(sigfillset(&all) == 0 && pthread_sigmask(SIG_BLOCK, &all, NULL) == 0);
    while (intake_read(rig.in, take, &request) == 1) {
        if (request == STAY) {
            rig.staying++;
            break;
        }
        ASSERT(write(rig.device, &request, 1) == 1);
    }
    rig.ended++;
    return NULL;
}

static void begin(bool polls)
{
    const struct timeval patience = {.tv_sec = 20};
    int ends[2];

    T_COUNT(socketpair(AF_UNIX, SOCK_SEQPACKET, 0, ends));
    T_COUNT(setsockopt(ends[0], SOL_SOCKET, SO_RCVTIMEO, &patience, sizeof(patience)));
    rig.kernel = ends[0];
    rig.device = ends[1];
    rig.staying = rig.ended = 0;
    T_OK(intake_create(rig.device, polls, &rig.in));
    for (unsigned i = 0; i < WORKERS; i++)
        T_OK(pthread_create(&rig.workers[i], NULL, work, NULL));
}

static void await_end(void)
{
    T_EVENTUALLY(rig.ended == WORKERS);
    for (unsigned i = 0; i < WORKERS; i++)
        T_OK(pthread_join(rig.workers[i], NULL));
    intake_destroy(rig.in);
    close(rig.kernel);
    close(rig.device);
}

static void end(void)
{
    T_COUNT(shutdown(rig.kernel, SHUT_WR));
    await_end();
}

static void ask(char request)
{
    assert_int_equal(write(rig.kernel, &request, 1), 1);
}

/* So many at once. */
static void ask_and_hear(unsigned n)
{
    char answer;

    for (unsigned i = 0; i < n; i++)
        ask(ANSWER);
    for (unsigned i = 0; i < n; i++)
        assert_int_equal(read(rig.kernel, &answer, 1), 1);
}

TEST(each_request_finds_a_worker_and_each_worker_hears_of_the_end)
{
    struct rng r = t_rng();

    for (unsigned polls = 0; polls < 2; polls++) {
        begin(polls);
        for (unsigned i = 0; i < 3000; i++)
            ask_and_hear(1 + (unsigned)rng_below(&r, 4));
        end();
    }
}

TEST(no_request_waits_for_a_worker_that_is_at_another_one)
{
    for (unsigned polls = 0; polls < 2; polls++) {
        begin(polls);
        for (unsigned n = 1; n < WORKERS; n++) {
            for (unsigned i = 0; i < 200; i++)
                ask_and_hear(1);
            ask(STAY);
            ask_and_hear(1);
            T_EVENTUALLY(rig.staying == n);
        }
        end();
    }
}

TEST(a_stop_ends_workers_that_wait_and_those_that_are_about_to)
{
    for (unsigned i = 0; i < 40; i++) {
        begin(i % 2);
        ask_and_hear(i / 2 % 4);
        intake_stop(rig.in);
        await_end();
    }
}

T_MAIN()
