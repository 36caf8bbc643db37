/* SPDX-License-Identifier: Apache-2.0 */
/* The implementation of fs/parallel.h. */
#include "fs/parallel.h"

#include "cluster/base/parallel.h"

#define THREADS_MAX 16

struct caller {
    parallel_fn *each;
    void *ctx;
    struct client_cancel *cancel;
    unsigned patience_ms;
};

static int call_as(void *caller, size_t i)
{
    const struct caller *c = caller;
    volume_thread_cancel(c->cancel);
    (void)volume_thread_patience(c->patience_ms);
    return c->each(c->ctx, i);
}

int parallel_each(size_t n, int (*each)(void *ctx, size_t i), void *ctx)
{
    struct caller c = {each, ctx, volume_cancel(), volume_thread_patience(0)};
    (void)volume_thread_patience(c.patience_ms); /* it can only be read by replacing it */
    return parallel_run(n, THREADS_MAX, call_as, &c);
}
