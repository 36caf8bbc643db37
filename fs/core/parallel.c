/* SPDX-License-Identifier: Apache-2.0 */
/* The implementation of fs/parallel.h. */
#include "fs/parallel.h"

#include <pthread.h>
#include <stdatomic.h>

#define THREADS_MAX 16

struct work {
    size_t n;
    int (*each)(void *ctx, size_t i);
    void *ctx;
    struct client_cancel *cancel;
    unsigned patience_ms;
    _Atomic size_t next;
    _Atomic int error;
};

static void *run(void *work)
{
    struct work *w = work;
    volume_thread_cancel(w->cancel);
    (void)volume_thread_patience(w->patience_ms);
    for (size_t i; !w->error && (i = w->next++) < w->n;) {
        int none = 0, rc = w->each(w->ctx, i);
        if (rc < 0)
            atomic_compare_exchange_strong(&w->error, &none, rc);
    }
    return NULL;
}

int parallel_each(size_t n, int (*each)(void *ctx, size_t i), void *ctx)
{
    /* run() restores the caller's patience. */
    struct work w = {n, each, ctx, volume_cancel(), volume_thread_patience(0)};
    pthread_t threads[THREADS_MAX - 1];
    size_t started = 0;
    while (started + 1 < n && started < ARRAY_LEN(threads) &&
           pthread_create(&threads[started], NULL, run, &w) == 0)
        started++;
    run(&w);
    while (started)
        pthread_join(threads[--started], NULL);
    return w.error;
}
