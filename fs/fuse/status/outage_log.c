/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/base/log.h"
#include "cluster/base/periodic.h"
#include "fs/fuse/status/outage_log.h"

#define RETRY_MS  1000 /* between probes after one has failed */
#define PROBE_MS  1000
#define REMIND_NS (600 * UINT64_C(1000000000)) /* between log lines of one outage */

struct outage_log {
    outage_probe_fn *probe;
    void *ctx;
    unsigned every_ms;
    struct periodic thread;
    _Atomic uint64_t lost_ns; /* when the outage began; 0: there is none */
    uint64_t logged_ns;       /* when it was last logged; 0: not yet */
};

static unsigned probe_once(void *outage_log)
{
    struct outage_log *r = outage_log;
    struct errmsg msg = {0};
    bool reached = r->probe(r->ctx, PROBE_MS, &msg) == 0;
    uint64_t now = clock_mono_ns();

    if (reached && r->logged_ns)
        log_event(LOG_INFO, "cluster in reach again after_s=%llu",
                  (unsigned long long)((now - r->lost_ns) / 1000000000u));
    if (reached) {
        r->lost_ns = 0;
        r->logged_ns = 0;
        return r->every_ms;
    }
    if (!r->lost_ns) { /* probably an election: wait for the next probe */
        r->lost_ns = now;
    } else if (!r->logged_ns || now - r->logged_ns >= REMIND_NS) {
        r->logged_ns = now;
        log_event(LOG_WARN, "cluster out of reach: operations wait why=\"%s\"", msg.text);
    }
    return RETRY_MS;
}

int outage_log_create(outage_probe_fn *probe, void *ctx, unsigned every_ms, struct outage_log **ret)
{
    struct outage_log *r = g_new0(struct outage_log, 1);

    r->probe = probe;
    r->ctx = ctx;
    r->every_ms = every_ms;
    if (periodic_start(&r->thread, probe_once, r, every_ms) < 0) {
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
    periodic_stop(&r->thread);
    g_free(r);
}
