/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Idle workers sleep in an epoll set, not in read(2), because that bell can be switched off. It rings
 * once and is off then. The thread that has heard it, or has switched it off, switches it on again as
 * soon as it has read. It rings at once if another request is there by then.
 */
#include "fs/fuse/base/intake.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <unistd.h>
#include "cluster/base/net/busy_poll.h"

/* Most programs take less from one system call to the next. */
#define WINDOW_NS 150000

struct intake {
    int device;
    int bell; /* the epoll set */
    int stop; /* an eventfd in it */
    bool polls;
    struct busy_poll polling;
};

static int set_bell(const struct intake *in, int how, bool on)
{
    struct epoll_event e = {.events = EPOLLONESHOT | (on ? EPOLLIN : 0), .data.fd = in->device};

    return epoll_ctl(in->bell, how, in->device, &e);
}

static int read_and_switch_on(struct intake *in, intake_fn *take, void *arg)
{
    int r = take(arg);

    ASSERT(set_bell(in, EPOLL_CTL_MOD, true) == 0);
    return r;
}

int intake_read(struct intake *in, intake_fn *take, void *arg)
{
    struct pollfd device = {.fd = in->device, .events = POLLIN};
    struct epoll_event e;
    int r;

    if (in->polls && busy_poll_take(&in->polling)) {
        ASSERT(set_bell(in, EPOLL_CTL_MOD, false) == 0);
        (void)busy_poll_wait(&in->polling, &device, 1, WINDOW_NS);
        r = read_and_switch_on(in, take, arg);
    } else {
        r = take(arg);
    }
    while (r == -EAGAIN) {
        if (epoll_wait(in->bell, &e, 1, -1) < 0)
            return -errno;
        if (e.data.fd == in->stop)
            return -ESHUTDOWN;
        r = read_and_switch_on(in, take, arg);
    }
    return r;
}

void intake_stop(struct intake *in)
{
    (void)eventfd_write(in->stop, 1);
}

int intake_create(int device, bool polls, struct intake **ret)
{
    struct intake *in = g_new(struct intake, 1);
    int flags = fcntl(device, F_GETFL);

    *in = (struct intake){.device = device,
                          .polls = polls,
                          .bell = epoll_create1(EPOLL_CLOEXEC),
                          .stop = eventfd(0, EFD_CLOEXEC)};
    struct epoll_event stop = {.events = EPOLLIN, .data.fd = in->stop};
    if (in->bell < 0 || in->stop < 0 || flags < 0 ||
        epoll_ctl(in->bell, EPOLL_CTL_ADD, in->stop, &stop) < 0 ||
        set_bell(in, EPOLL_CTL_ADD, true) < 0 || fcntl(device, F_SETFL, flags | O_NONBLOCK) < 0) {
        int err = -errno;
        intake_destroy(in);
        return err;
    }
    *ret = in;
    return 0;
}

void intake_destroy(struct intake *in)
{
    if (!in)
        return;
    if (in->bell >= 0)
        (void)close(in->bell);
    if (in->stop >= 0)
        (void)close(in->stop);
    g_free(in);
}
