/* SPDX-License-Identifier: Apache-2.0 */
#include "fs/fuse/status/metrics.h"

#include "cluster/base/conf.h"
#include "cluster/base/version.h"
#include "cluster/http/http.h"
#include "cluster/http/process.h"
#include "fs/fuse/base/caller.h"
#include "fs/fuse/status/op_stats.h"
#include "fs/fuse/status/writeback_status.h"

struct metrics {
    struct daemon *d;
    struct outage_log *outage_log;
    struct http *http;
};

static void count(struct exposition *e, const char *name, uint64_t value, const char *help)
{
    expose(e, name, COUNTER, help);
    expose_value(e, (double)value, NULL);
}

/* Nothing here holds a lock for long: operations might wait for it. */
static void write_page(void *ctx, GString *out)
{
    const struct metrics *m = ctx;
    struct exposition e = {.out = out};
    struct client_stats c;
    struct volume_requests v;

    client_get_stats(m->d->client, &c);
    volume_get_requests(m->d->volume, &v);
    expose_process(&e, version_number);
    op_stats_write(&e);
    expose(&e, "raftfs_running_operations", GAUGE, "Kernel requests in progress.");
    expose_value(&e, __atomic_load_n(&m->d->running, __ATOMIC_RELAXED), NULL);
    expose(&e, "raftfs_cluster_away_seconds", GAUGE,
           "How long the cluster has been unreachable; 0 if it is reachable.");
    expose_value(&e, (double)outage_log_duration_ns(m->outage_log) / 1e9, NULL);
    expose(&e, "raftfs_volume_requests_total", COUNTER,
           "Requests to the cluster for file operations.");
    expose_value(&e, (double)v.reads, "kind", "read", NULL);
    expose_value(&e, (double)v.writes, "kind", "write", NULL);
    count(&e, "raftfs_cluster_requests_total", c.txns, "All requests to the cluster.");
    count(&e, "raftfs_cluster_retries_total", c.retries,
          "Requests to the cluster that were resent.");
    count(&e, "raftfs_cluster_connections_total", c.reconnects, "Connections made to nodes.");
    count(&e, "raftfs_cluster_sent_bytes_total", c.bytes_out, "Bytes sent to nodes.");
    count(&e, "raftfs_cluster_received_bytes_total", c.bytes_in, "Bytes received from nodes.");
    count(&e, "raftfs_hidden_calls_total", caller_hidden_calls(),
          "System calls that raftfs looked for in /proc, and did not see.");
    expose(&e, "raftfs_mount_restarts_total", COUNTER,
           "Restarts of the serving process since the mount was made.");
    expose_value(&e, (double)m->d->upgrades, "cause", "upgrade", NULL);
    expose_value(&e, (double)m->d->crashes, "cause", "crash", NULL);
    writeback_status_metrics(m->d->volume, &e);
}

static int serve(struct metrics *m, const char *address, const char *path, struct errmsg *msg)
{
    CLEANUP(conf_free) struct conf *conf = NULL;
    struct http_options o = {.address = address};
    int r = conf_load(path, msg, &conf);

    if (r < 0)
        return r;
    o.cert = conf_get(conf, "cert");
    o.key = conf_get(conf, "key");
    o.ca = conf_get(conf, "ca");
    r = http_create(&o, &m->http, msg);
    if (r < 0)
        return r;
    http_add(m->http,
             &(struct http_page){
                 .path = "/metrics", .type = EXPOSITION_TYPE, .fill = write_page, .ctx = m});
    return http_start(m->http, msg);
}

int metrics_start(const char *address, const char *conf, struct daemon *d,
                  struct outage_log *outage_log, struct metrics **ret, struct errmsg *msg)
{
    struct metrics *m = g_new0(struct metrics, 1);

    m->d = d;
    m->outage_log = outage_log;
    int r = serve(m, address, conf, msg);
    if (r < 0) {
        metrics_stop(m);
        return r;
    }
    *ret = m;
    return 0;
}

void metrics_stop(struct metrics *m)
{
    if (!m)
        return;
    http_destroy(m->http);
    g_free(m);
}
