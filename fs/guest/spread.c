/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Spreads the files of a move over threads. Each file may take a write, and each write a sync, but concurrent writes
 * share one. A move has only seconds.
 */
#include "cluster/base/thread.h"
#include "fs/guest/impl.h"

#define HELPERS_EACH 31  /* threads of one request, besides its own */
#define HELPERS_ALL  512 /* of the node */

struct spread {
    const struct op *request;
    spread_fn *run;
    void *ctx;
    unsigned n;
    _Atomic unsigned next;
};

/* A helper counts as a request of the mount, so that the end of the mount or of the node cancels it. */
static void *helper_main(void *arg)
{
    struct spread *s = arg;
    struct op r = {.guest = s->request->guest, .rights = s->request->rights};

    op_begin(&r);
    for (unsigned i; r.cancels && !op_is_cancelled(s->request) && (i = s->next++) < s->n;)
        s->run(&r, s->ctx, i);
    op_end(&r);
    r.guest->all->helpers--;
    return NULL;
}

/* Each takes a descriptor, like a request that waits for a lock. */
static bool start_helper(struct spread *s, pthread_t *ret)
{
    struct guests *all = s->request->guest->all;

    if (all->helpers++ < MIN(HELPERS_ALL, guests_waiter_limits().all / 2) &&
        thread_start_masked(ret, helper_main, s) == 0)
        return true;
    all->helpers--;
    return false;
}

void op_spread(struct op *r, unsigned n, spread_fn *run, void *ctx)
{
    struct spread s = {r, run, ctx, n, 0};
    pthread_t helpers[HELPERS_EACH];
    unsigned started = 0;

    for (unsigned i; (i = s.next++) < n;) {
        /* Before each item, since other requests may have had all the node's helpers. */
        while (started < MIN(HELPERS_EACH, n - i - 1) && s.next < n &&
               start_helper(&s, &helpers[started]))
            started++;
        run(r, ctx, i);
    }
    while (started > 0)
        (void)pthread_join(helpers[--started], NULL);
}
