/* SPDX-License-Identifier: Apache-2.0 */
#include "fs/fuse/workers.h"

#include <errno.h>
#include <linux/fuse.h>
#include <semaphore.h>
#include <signal.h>
#include "cluster/base/clock.h"
#include "fs/fuse/daemon.h"
#include "fs/fuse/base/slots.h"
#include "fs/fuse/reporter.h"

#define LOOK_NS UINT64_C(1000000000) /* another thread may have handled the signal */
/* Read-ahead comes in bursts, and each would else start its threads anew. */
#define LINGER_MS     1000
#define LINGERING_MAX (2 * WORKERS_IDLE)

struct workers {
    struct daemon *d;
    sem_t over; /* unlike a condition, a signal ends the wait for it */
    pthread_mutex_t lock;
    pthread_cond_t gone; /* the last one */
    unsigned count, idle, parked;
    uint64_t needed_ms; /* when the last idle worker was last taken */
    int error;
};

static void *worker_main(void *arg);

/* With the lock. The new thread inherits the caller's signal mask. */
static int add_worker(struct workers *w)
{
    pthread_t thread;
    int err = pthread_create(&thread, NULL, worker_main, w);

    if (err)
        return -err;
    (void)pthread_detach(thread);
    w->count++;
    w->idle++;
    return 0;
}

/* With the lock. If that fails, the next request waits for a running one. */
static void keep_one_idle(struct workers *w)
{
    if (w->idle == 0 && w->count < WORKERS_MAX + w->parked)
        (void)add_worker(w);
}

static void on_park(void *workers, bool on)
{
    struct workers *w = workers;

    pthread_mutex_lock(&w->lock);
    w->parked = on ? w->parked + 1 : w->parked - 1;
    keep_one_idle(w);
    pthread_mutex_unlock(&w->lock);
}

static bool may_have_dirty_pages(void *kcache, uint64_t ino)
{
    return page_cache_may_be_dirty(kcache, ino);
}

/* False: there are enough idle ones without this one, which does not count as idle any more. */
static bool serve(struct workers *w, struct fuse_in_header *h, size_t n)
{
    /* These never wait, and come in bursts. */
    if (h->opcode == FUSE_FORGET || h->opcode == FUSE_BATCH_FORGET) {
        channel_serve(w->d, h, n);
        return true;
    }
    pthread_mutex_lock(&w->lock);
    if (--w->idle == 0)
        w->needed_ms = clock_mono_ms();
    keep_one_idle(w);
    pthread_mutex_unlock(&w->lock);
    reporter_count_call(w->d->reporter, h);
    slot_await_unlocks();
    channel_serve(w->d, h, n);
    pthread_mutex_lock(&w->lock);
    bool stays = w->idle < WORKERS_IDLE ||
                 (w->idle < LINGERING_MAX && clock_mono_ms() - w->needed_ms < LINGER_MS);
    w->idle += stays;
    pthread_mutex_unlock(&w->lock);
    return stays;
}

/* `err` is why the device cannot be read. */
static void end_session(struct workers *w, int err)
{
    bool orderly = err == ENODEV || err == ECONNABORTED || err == ESHUTDOWN;

    pthread_mutex_lock(&w->lock);
    if (!orderly)
        w->error = -err;
    pthread_mutex_unlock(&w->lock);
    fuse_session_exit(w->d->session);
    (void)sem_post(&w->over);
}

struct next_request {
    struct slots *slots;
    struct slot *slot;
};

static int read_next(void *arg)
{
    struct next_request *next = arg;

    return slots_read(next->slots, &next->slot);
}

static void *worker_main(void *arg)
{
    struct workers *w = arg;
    struct next_request next = {.slots = w->d->slots};
    bool stays = true;

    while (stays && !fuse_session_exited(w->d->session)) {
        int r = intake_read(w->d->intake, read_next, &next);
        if (r == 0) {
            struct fuse_in_header *h = slot_start(next.slot);
            stays = !h || serve(w, h, h->len);
            slot_end(next.slot);
        } else if (r != -EINTR && r != -ENOENT) { /* ENOENT: it was withdrawn */
            end_session(w, -r);
        }
    }
    pthread_mutex_lock(&w->lock);
    if (--w->count == 0)
        pthread_cond_signal(&w->gone);
    pthread_mutex_unlock(&w->lock);
    return NULL;
}

int workers_run(struct daemon *d)
{
    struct workers w = {
        .d = d, .lock = PTHREAD_MUTEX_INITIALIZER, .gone = PTHREAD_COND_INITIALIZER};
    sigset_t all, before;

    (void)sem_init(&w.over, 0, 0);
    slots_on_park(d->slots, on_park, &w);
    dirty_pages_attach(d->session, may_have_dirty_pages, d->kcache, true);
    (void)sigfillset(&all);
    slots_allow_crashes(&all);
    (void)pthread_sigmask(SIG_BLOCK, &all, &before);
    pthread_mutex_lock(&w.lock);
    int err = add_worker(&w);
    pthread_mutex_unlock(&w.lock);
    (void)pthread_sigmask(SIG_SETMASK, &before, NULL);
    while (err == 0 && !fuse_session_exited(d->session)) {
        struct timespec until = clock_timespec(clock_mono_ns() + LOOK_NS);
        (void)sem_clockwait(&w.over, CLOCK_MONOTONIC, &until);
    }
    intake_stop(d->intake);
    pthread_mutex_lock(&w.lock);
    while (w.count)
        pthread_cond_wait(&w.gone, &w.lock);
    pthread_mutex_unlock(&w.lock);
    dirty_pages_detach();
    (void)sem_destroy(&w.over);
    return err ? err : w.error;
}
