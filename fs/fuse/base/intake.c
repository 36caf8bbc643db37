/* SPDX-License-Identifier: Apache-2.0 */
/*
 * With polling, idle workers sleep in an epoll set, because that bell can be switched off. It rings
 * once and is off then. The thread that has heard it, or has switched it off, switches it on again as
 * soon as it has read. It rings at once if another request is there by then.
 *
 * Without polling they sleep in read(2), which saves three system calls for each request. Only READERS do, since each
 * holds a large buffer and the kernel wakes the one that has slept longest. The others rest until no reader is left.
 */
#include "fs/fuse/base/intake.h"

#include <errno.h>
#include <glib-unix.h>
#include <pthread.h>
#include <signal.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <unistd.h>
#include "cluster/base/net/busy_poll.h"

/* Most programs take less from one system call to the next. */
#define WINDOW_NS 150000
#define READERS   2       /* so that sequential requests wake no further thread */
#define KICK      SIGUSR1 /* ends a read(2) */

struct intake {
    int device;
    int bell; /* the epoll set */
    int stop; /* an eventfd in it */
    bool polls;
    struct busy_poll polling;

    pthread_mutex_t lock; /* guards what follows */
    pthread_cond_t wanted;
    GQueue readers; /* pthread_t */
    bool stopped;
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

static int read_polling(struct intake *in, intake_fn *take, void *arg)
{
    struct pollfd device = {.fd = in->device, .events = POLLIN};
    struct epoll_event e;
    int r;

    if (busy_poll_take(&in->polling)) {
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

static void on_kick(int signal UNUSED)
{
}

static void allow_kick(void)
{
    static _Thread_local bool is_allowed;
    sigset_t kick;

    if (is_allowed)
        return;
    (void)sigemptyset(&kick);
    (void)sigaddset(&kick, KICK);
    is_allowed = pthread_sigmask(SIG_UNBLOCK, &kick, NULL) == 0;
}

static int read_blocking(struct intake *in, intake_fn *take, void *arg)
{
    pthread_t self = pthread_self();
    GList link = {.data = &self};

    allow_kick();
    pthread_mutex_lock(&in->lock);
    while (in->readers.length >= READERS && !in->stopped)
        pthread_cond_wait(&in->wanted, &in->lock);
    g_queue_push_tail_link(&in->readers, &link);
    pthread_mutex_unlock(&in->lock);
    const int r = take(arg);
    pthread_mutex_lock(&in->lock);
    g_queue_unlink(&in->readers, &link);
    if (in->readers.length == 0)
        pthread_cond_signal(&in->wanted);
    const bool is_cut_short = in->stopped && (r == -EAGAIN || r == -EINTR);
    pthread_mutex_unlock(&in->lock);
    return is_cut_short ? -ESHUTDOWN : r;
}

int intake_read(struct intake *in, intake_fn *take, void *arg)
{
    return in->polls ? read_polling(in, take, arg) : read_blocking(in, take, arg);
}

/* A kick may come just before the read, so the device stops blocking first. */
void intake_stop(struct intake *in)
{
    (void)eventfd_write(in->stop, 1);
    pthread_mutex_lock(&in->lock);
    in->stopped = true;
    (void)g_unix_set_fd_nonblocking(in->device, TRUE, NULL);
    for (const GList *l = in->readers.head; l; l = l->next)
        (void)pthread_kill(*(const pthread_t *)l->data, KICK);
    pthread_cond_broadcast(&in->wanted);
    pthread_mutex_unlock(&in->lock);
}

int intake_create(int device, bool polls, struct intake **ret)
{
    struct intake *in = g_new(struct intake, 1);

    *in = (struct intake){.device = device,
                          .polls = polls,
                          .lock = PTHREAD_MUTEX_INITIALIZER,
                          .wanted = PTHREAD_COND_INITIALIZER,
                          .bell = epoll_create1(EPOLL_CLOEXEC),
                          .stop = eventfd(0, EFD_CLOEXEC)};
    struct epoll_event stop = {.events = EPOLLIN, .data.fd = in->stop};
    if (in->bell < 0 || in->stop < 0 || epoll_ctl(in->bell, EPOLL_CTL_ADD, in->stop, &stop) < 0 ||
        (polls ? set_bell(in, EPOLL_CTL_ADD, true)
               : sigaction(KICK, &(struct sigaction){.sa_handler = on_kick}, NULL)) < 0 ||
        !g_unix_set_fd_nonblocking(device, polls, NULL)) {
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
