/* SPDX-License-Identifier: Apache-2.0 */
#include "fs/fuse/base/workers.h"

#include <errno.h>
#define FUSE_USE_VERSION 312
#include <fuse_lowlevel.h>
#include <malloc.h>
#include "cluster/base/clock.h"
#include "fs/fuse/base/intake.h"
#include "fs/fuse/base/unlock_barrier.h"
#include "fs/opcodes.h"

#define LOOK_NS  UINT64_C(1000000000) /* another thread may have handled the signal */
#define IDLE_MS  1000                 /* the watcher's usual interval */
#define IDLE_MAX 8                    /* a further worker ends after its request */
/* Read-ahead comes in bursts, and each would else start its threads again. */
#define LINGER_MS     1000
#define LINGERING_MAX (2 * IDLE_MAX)

static _Thread_local struct worker *self;

/* --- the watcher --- */

struct worker *worker_self(void)
{
    return self;
}

void worker_watch(struct worker *w, void *request)
{
    if (w->cancel.fd < 0)
        (void)!client_cancel_init(&w->cancel);
    withdrawal_init(&w->withdrawal, w->cancel.fd < 0 ? NULL : &w->cancel);
    pthread_mutex_lock(&w->pool->lock);
    w->request = request;
    w->kind = slot_kind();
    w->is_kernels_own = interrupt_is_kernels_own(w->h);
    w->began_ns = w->advanced_ns = clock_mono_ns();
    w->aborted_ns = w->progress = 0;
    w->attempts = w->answered = false;
    pthread_mutex_unlock(&w->pool->lock);
}

void worker_unwatch(struct worker *w)
{
    pthread_mutex_lock(&w->pool->lock);
    w->request = NULL;
    w->unbounded = false;
    pthread_mutex_unlock(&w->pool->lock);
    withdrawal_finish(&w->withdrawal);
}

void worker_note_progress(struct worker *w, uint64_t progress)
{
    if (progress != w->progress)
        w->advanced_ns = clock_mono_ns();
    w->progress = progress;
}

enum verdict worker_judge(struct worker *w)
{
    const struct workers *p = w->pool;
    const uint64_t now = clock_mono_ns();
    const struct caller_wait wait = {.pid = (pid_t)w->h->pid,
                                     .kind = w->kind,
                                     .ns = now - w->began_ns,
                                     .stalled_ns = now - w->advanced_ns,
                                     .is_kernels_own = w->is_kernels_own,
                                     .unbounded = w->unbounded,
                                     .attempts = w->attempts,
                                     .interrupted = w->interrupted,
                                     .unread = p->busy.length >= p->max,
                                     .crowded = p->busy.length >= p->max / 5 * 4,
                                     .unmounting = fuse_session_exited(p->session)};
    const enum verdict verdict = interrupt_judge(&wait);

    if (verdict >= VERDICT_ABORT && !w->aborted_ns && w->kind != REQUEST_READS && !w->unbounded)
        barrier_note_abandoned(p->barrier, w->h->pid);
    if (verdict == VERDICT_WITHDRAW)
        withdrawal_try(&w->withdrawal);
    return verdict;
}

static unsigned look_at_all(void *workers)
{
    struct workers *p = workers;
    bool soon = fuse_session_exited(p->session);

    pthread_mutex_lock(&p->lock);
    for (const GList *l = p->busy.head; l; l = l->next) {
        struct worker *w = l->data;
        if (w->request)
            p->back_end->look(w);
        soon |= w->interrupted || (w->request && w->aborted_ns);
    }
    const bool trims = heap_trim_is_due(&p->trim, p->busy.length, clock_mono_ns());
    pthread_mutex_unlock(&p->lock);
    if ((p->back_end->tend && p->back_end->tend(p->ctx)) || trims)
        (void)malloc_trim(0);
    return interrupt_sweep() ? LEAVING_MS : soon ? p->back_end->look_ms : IDLE_MS;
}

static void take_interrupt(struct workers *p, const struct fuse_in_header *h)
{
    const struct fuse_interrupt_in *in = (const void *)(h + 1);
    bool found = false;

    pthread_mutex_lock(&p->lock);
    for (const GList *l = p->busy.head; l && !found; l = l->next) {
        struct worker *w = l->data;
        found = w->h->unique == in->unique;
        w->interrupted |= found;
    }
    pthread_mutex_unlock(&p->lock);
    if (found)
        periodic_wake(&p->watcher);
    else /* its worker has just read it: the kernel sends this again, unless the request was answered */
        (void)slots_reply(p->slots, h->unique, EAGAIN);
}

/* --- the workers --- */

static void *worker_main(void *worker);

/* With the lock. The new thread inherits the caller's signal mask. */
static int add_worker(struct workers *p)
{
    struct worker *w = g_new(struct worker, 1);
    pthread_t thread;

    *w = (struct worker){.pool = p, .cancel.fd = -1, .link.data = w};
    const int err = p->back_end->needs_cancel && client_cancel_init(&w->cancel) < 0
                        ? EMFILE
                        : pthread_create(&thread, NULL, worker_main, w);
    if (err) {
        client_cancel_finish(&w->cancel);
        g_free(w);
        return -err;
    }
    (void)pthread_detach(thread);
    p->count++;
    p->idle++;
    return 0;
}

/* With the lock. If that fails, the next request waits for a running one. */
static void keep_one_idle(struct workers *p)
{
    if (p->idle == 0 && p->count < p->max + p->parked)
        (void)add_worker(p);
}

static void on_park(void *workers, bool on)
{
    struct workers *p = workers;

    pthread_mutex_lock(&p->lock);
    p->parked = on ? p->parked + 1 : p->parked - 1;
    keep_one_idle(p);
    pthread_mutex_unlock(&p->lock);
}

/* False: there are enough idle ones without this one, which does not count as idle any more. */
static bool serve(struct worker *w)
{
    struct workers *p = w->pool;

    if (w->h->opcode == FUSE_INTERRUPT) {
        take_interrupt(p, w->h);
        return true;
    }
    if ((opcode_row(w->h->opcode).classes & OPCODE_SILENT) && !p->back_end->forgets_wait) {
        p->back_end->serve(w);
        return true;
    }
    pthread_mutex_lock(&p->lock);
    w->interrupted = false;
    g_queue_push_tail_link(&p->busy, &w->link);
    heap_trim_note(&p->trim, p->busy.length);
    if (--p->idle == 0)
        p->needed_ms = clock_mono_ms();
    keep_one_idle(p);
    pthread_mutex_unlock(&p->lock);
    p->back_end->serve(w);
    pthread_mutex_lock(&p->lock);
    g_queue_unlink(&p->busy, &w->link);
    const bool stays = p->idle < IDLE_MAX ||
                       (p->idle < LINGERING_MAX && clock_mono_ms() - p->needed_ms < LINGER_MS);
    p->idle += stays;
    pthread_mutex_unlock(&p->lock);
    return stays;
}

/* `err` is why the device cannot be read. */
static void end_session(struct workers *p, int err)
{
    bool orderly = err == ENODEV || err == ECONNABORTED || err == ESHUTDOWN;

    pthread_mutex_lock(&p->lock);
    if (!orderly)
        p->error = -err;
    pthread_mutex_unlock(&p->lock);
    fuse_session_exit(p->session);
    (void)sem_post(&p->over);
}

static int read_next(void *ret_slot)
{
    return slots_read(self->pool->slots, ret_slot);
}

static void *worker_main(void *worker)
{
    struct worker *w = self = worker;
    struct workers *p = w->pool;
    struct slot *slot = NULL;
    bool stays = true;

    while (stays && !fuse_session_exited(p->session)) {
        int r = intake_read(p->intake, read_next, &slot);
        if (r == 0) {
            w->h = slot_start(slot);
            stays = !w->h || serve(w);
            slot_end(slot);
        } else if (r != -EINTR && r != -ENOENT) { /* ENOENT: it was withdrawn */
            end_session(p, -r);
        }
    }
    client_cancel_finish(&w->cancel);
    g_free(w);
    pthread_mutex_lock(&p->lock);
    if (--p->count == 0)
        pthread_cond_signal(&p->gone);
    pthread_mutex_unlock(&p->lock);
    return NULL;
}

static int start_threads(struct workers *p)
{
    sigset_t all, before;

    if (periodic_start(&p->watcher, look_at_all, p, IDLE_MS) < 0)
        return -EAGAIN;
    (void)sigfillset(&all);
    slots_allow_crashes(&all);
    (void)pthread_sigmask(SIG_BLOCK, &all, &before);
    pthread_mutex_lock(&p->lock);
    const int err = add_worker(p);
    pthread_mutex_unlock(&p->lock);
    (void)pthread_sigmask(SIG_SETMASK, &before, NULL);
    return err;
}

int workers_run(struct workers *p)
{
    int err = intake_create(fuse_session_fd(p->session), p->polls, &p->intake);

    if (err)
        return err;
    pthread_mutex_init(&p->lock, NULL);
    pthread_cond_init(&p->gone, NULL);
    (void)sem_init(&p->over, 0, 0);
    slots_on_park(p->slots, on_park, p);
    err = start_threads(p);
    while (err == 0 && !fuse_session_exited(p->session)) {
        struct timespec until = clock_timespec(clock_mono_ns() + LOOK_NS);
        (void)sem_clockwait(&p->over, CLOCK_MONOTONIC, &until);
    }
    intake_stop(p->intake);
    periodic_wake(&p->watcher);
    pthread_mutex_lock(&p->lock);
    while (p->count)
        pthread_cond_wait(&p->gone, &p->lock);
    pthread_mutex_unlock(&p->lock);
    periodic_stop(&p->watcher);
    (void)sem_destroy(&p->over);
    intake_destroy(p->intake);
    return err;
}
