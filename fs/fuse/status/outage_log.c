/* SPDX-License-Identifier: Apache-2.0 */
#include <poll.h>
#include <pthread.h>
#include <sys/eventfd.h>
#include <unistd.h>
#include "cluster/base/clock.h"
#include "cluster/base/log.h"
#include "cluster/base/thread.h"
#include "fs/fuse/status/outage_log.h"

#define RETRY_MS  1000 /* between probes after one has failed */
#define PROBE_MS  1000
#define REMIND_NS (600 * UINT64_C(1000000000)) /* between log lines of one outage */

struct outage_log {
    outage_probe_fn *probe;
    void *ctx;
    unsigned every_ms;
    int stop; /* eventfd */
    pthread_t thread;
    _Atomic uint64_t lost_ns; /* when the outage began; 0: there is none */
    uint64_t logged_ns;       /* when it was last logged; 0: not yet */
};

static void probe_once(struct outage_log *r)
{
    struct errmsg msg = {0};
    bool reached = r->probe(r->ctx, PROBE_MS, &msg) == 0;
    uint64_t now = clock_mono_ns();

    if (reached && r->logged_ns)
        log_event(LOG_INFO, "cluster in reach again after_s=%llu",
                  (unsigned long long)((now - r->lost_ns) / 1000000000u));
    if (reached) {
        r->lost_ns = 0;
        r->logged_ns = 0;
        return;
    }
    if (!r->lost_ns) { /* probably an election: wait for the next probe */
        r->lost_ns = now;
    } else if (!r->logged_ns || now - r->logged_ns >= REMIND_NS) {
        r->logged_ns = now;
        log_event(LOG_WARN, "cluster out of reach: operations wait why=\"%s\"", msg.text);
    }
}

static void *prober_main(void *arg)
{
    struct outage_log *r = arg;
    struct pollfd p = {.fd = r->stop, .events = POLLIN};

    while (poll(&p, 1, (int)(r->lost_ns ? RETRY_MS : r->every_ms)) == 0)
        probe_once(r);
    return NULL;
}

int outage_log_create(outage_probe_fn *probe, void *ctx, unsigned every_ms, struct outage_log **ret)
{
    struct outage_log *r = g_new0(struct outage_log, 1);

    r->probe = probe;
    r->ctx = ctx;
    r->every_ms = every_ms;
    r->stop = eventfd(0, EFD_CLOEXEC);
    if (r->stop < 0 || thread_start_masked(&r->thread, prober_main, r) < 0) {
        if (r->stop >= 0)
            (void)close(r->stop);
        g_free(r);
        return -ERR_NO_MEMORY;
    }
    *ret = r;
    return 0;
}

uint64_t outage_log_duration_ns(const struct outage_log *r)
{
    uint64_t lost_ns = r->lost_ns;

    return lost_ns ? clock_mono_ns() - lost_ns : 0;
}

void outage_log_destroy(struct outage_log *r)
{
    if (!r)
        return;
    (void)eventfd_write(r->stop, 1);
    (void)pthread_join(r->thread, NULL);
    (void)close(r->stop);
    g_free(r);
}
