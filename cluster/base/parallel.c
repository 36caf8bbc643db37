/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/base/parallel.h"

#include <pthread.h>
#include <stdatomic.h>

struct work {
    size_t n;
    parallel_fn *each;
    void *ctx;
    _Atomic size_t next;
    _Atomic int error;
};

static void *run(void *work)
{
    struct work *w = work;
    for (size_t i; !w->error && (i = w->next++) < w->n;) {
        int none = 0, rc = w->each(w->ctx, i);
        if (rc < 0)
            atomic_compare_exchange_strong(&w->error, &none, rc);
    }
    return NULL;
}

int parallel_run(size_t n, size_t threads, parallel_fn *each, void *ctx)
{
    struct work w = {n, each, ctx};
    const size_t wanted = MIN(n, threads);
    g_autofree pthread_t *others = g_new(pthread_t, wanted);
    size_t started = 0;
    while (started + 1 < wanted && pthread_create(&others[started], NULL, run, &w) == 0)
        started++;
    run(&w);
    while (started)
        pthread_join(others[--started], NULL);
    /* NOLINTNEXTLINE(clang-analyzer-unix.Malloc): g_autofree frees it */
    return w.error;
}
