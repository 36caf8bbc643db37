/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/base/periodic.h"

#include "cluster/base/err.h"

/* False: the thread is to end. */
static bool await_turn(struct periodic *p)
{
    const uint64_t until_ns = clock_deadline(p->interval_ms);

    pthread_mutex_lock(&p->lock);
    while (!p->woken && !p->stopping) {
        if (p->interval_ms == PERIODIC_IDLE)
            pthread_cond_wait(&p->changed, &p->lock);
        else if (!cond_wait_until(&p->changed, &p->lock, until_ns))
            break;
    }
    p->woken = false;
    const bool runs = !p->stopping;
    pthread_mutex_unlock(&p->lock);
    return runs;
}

static void *periodic_main(void *arg)
{
    struct periodic *p = arg;

    while (await_turn(p))
        p->interval_ms = p->fn(p->ctx);
    return NULL;
}

int periodic_start(struct periodic *p, periodic_fn *fn, void *ctx, unsigned first_ms)
{
    *p = (struct periodic){.fn = fn,
                           .ctx = ctx,
                           .interval_ms = first_ms,
                           .lock = PTHREAD_MUTEX_INITIALIZER,
                           .changed = PTHREAD_COND_INITIALIZER};
    p->started = thread_start_masked(&p->thread, periodic_main, p) == 0;
    return p->started ? 0 : -ERR_NO_MEMORY;
}

static void set_flag(struct periodic *p, bool *flag)
{
    pthread_mutex_lock(&p->lock);
    *flag = true;
    pthread_cond_signal(&p->changed);
    pthread_mutex_unlock(&p->lock);
}

void periodic_wake(struct periodic *p)
{
    set_flag(p, &p->woken);
}

void periodic_stop(struct periodic *p)
{
    if (!p->started)
        return;
    set_flag(p, &p->stopping);
    (void)pthread_join(p->thread, NULL);
    p->started = false;
}
