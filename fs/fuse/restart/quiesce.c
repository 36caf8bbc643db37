/* SPDX-License-Identifier: Apache-2.0 */
#include "fs/fuse/restart/quiesce.h"

#include <poll.h>
#include <sys/eventfd.h>
#include <unistd.h>
#include "cluster/base/thread.h"

#define ADVICE "; the old process keeps serving; see `raftfsctl health`"

struct quiesce {
    struct slots *slots;
    const struct quiesce_ops *ops;
    void *ctx;
    int stop; /* an eventfd */
    pthread_t thread;

    /* A flush cannot be cancelled, so it has a thread that can be left behind. */
    pthread_t storer;
    bool storing, paused;
    int stored;
    struct errmsg why;
};

static void *storer_main(void *arg)
{
    struct quiesce *d = arg;

    d->stored = d->ops->store(d->ctx, d->paused, &d->why);
    return NULL;
}

static int await_storer(struct quiesce *d, uint64_t until_ns, struct errmsg *msg)
{
    const uint64_t now_ns = clock_mono_ns();
    const struct timespec until = clock_timespec(clock_wall_ns() + MAX(until_ns, now_ns) - now_ns);

    if (d->storing && pthread_timedjoin_np(d->storer, NULL, &until) != 0)
        return errmsg_set(msg, -ERR_TIMEOUT, "the cluster has not stored the last changes" ADVICE);
    d->storing = false;
    return 0;
}

static int store(struct quiesce *d, bool paused, uint64_t until_ns, struct errmsg *msg)
{
    int r = await_storer(d, until_ns, msg);

    if (r < 0)
        return r;
    d->paused = paused;
    d->storing = pthread_create(&d->storer, NULL, storer_main, d) == 0;
    if (!d->storing)
        return errmsg_set(msg, -ERR_NO_MEMORY, "cannot start a thread");
    r = await_storer(d, until_ns, msg);
    return r == 0 && d->stored < 0 ? errmsg_set(msg, d->stored, "%s", d->why.text) : r;
}

static void hand_over(struct quiesce *d, uint64_t until_ns)
{
    struct errmsg msg;

    d->ops->announce(d->ctx, true);
    int r = store(d, false, until_ns, &msg);
    if (r == 0 && !slots_pause(d->slots, until_ns))
        r = errmsg_set(&msg, -ERR_TIMEOUT, "a change is still waiting for the cluster" ADVICE);
    if (r == 0)
        r = store(d, true, until_ns, &msg);
    if (r == 0) {
        d->ops->leave(d->ctx);
        ipc_say(SERVER_SOCKET, IPC_QUIESCED, "");
        _exit(0);
    }
    slots_resume(d->slots);
    d->ops->announce(d->ctx, false);
    ipc_say(SERVER_SOCKET, IPC_FAILED, msg.text);
}

static void *quiesce_main(void *arg)
{
    struct quiesce *d = arg;
    struct pollfd events[] = {{d->stop, POLLIN, 0}, {SERVER_SOCKET, POLLIN, 0}};
    struct ipc_message m;

    for (;;) {
        if (poll(events, ARRAY_LEN(events), -1) <= 0)
            continue;
        if (events[0].revents || !ipc_receive(SERVER_SOCKET, &m))
            return NULL;
        if (m.type == IPC_HAND_OVER && clock_mono_ns() < m.deadline_ns)
            hand_over(d, m.deadline_ns);
    }
}

int quiesce_create(struct slots *slots, const struct quiesce_ops *ops, void *ctx,
                   struct quiesce **ret)
{
    struct quiesce *d = g_new(struct quiesce, 1);

    *d = (struct quiesce){.slots = slots, .ops = ops, .ctx = ctx, .stop = eventfd(0, EFD_CLOEXEC)};
    if (d->stop >= 0 && thread_start_masked(&d->thread, quiesce_main, d) == 0) {
        *ret = d;
        return 0;
    }
    if (d->stop >= 0)
        (void)close(d->stop);
    g_free(d);
    return -ERR_NO_MEMORY;
}

void quiesce_destroy(struct quiesce *d)
{
    if (!d)
        return;
    (void)eventfd_write(d->stop, 1);
    (void)pthread_join(d->thread, NULL);
    if (d->storing)
        (void)pthread_join(d->storer, NULL);
    (void)close(d->stop);
    g_free(d);
}
