/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/raftfsd/web_service.h"

#include "cluster/base/version.h"
#include "cluster/http/process.h"
#include "cluster/web/status_page.h"
#include "cluster/raftfsd/quota_report.h"
#include "cluster/raftfsd/volume_view.h"

struct web_service {
    const struct node *node;
    struct metrics *metrics;
    struct job_service *jobs;
    struct client *client; /* of the page */
    struct volume_view *view;
    struct quota_reporter *quotas;
    struct http *http;
    struct page *page;
};

static void write_metrics(void *ctx, GString *out)
{
    const struct web_service *p = ctx;
    struct exposition e = {.out = out};
    expose_process(&e, version_number);
    metrics_write(p->metrics, &e);
    job_service_expose(p->jobs, &e);
    quota_reporter_expose(p->quotas, &e);
}

static void write_quotas(void *ctx, GString *out)
{
    const struct web_service *p = ctx;
    page_watch(p->page, PAGE_QUOTAS);
    quota_reporter_list(p->quotas, out);
}

static void add_pages(struct web_service *p)
{
    http_add(p->http,
             &(struct http_page){
                 .path = "/metrics", .type = EXPOSITION_TYPE, .fill = write_metrics, .ctx = p});
    http_add(p->http, &(struct http_page){.path = "/quotas.json",
                                          .type = "application/json",
                                          .fill = write_quotas,
                                          .ctx = p});
}

static bool is_revoked(void *ctx, const struct tls_peer *who)
{
    const struct web_service *p = ctx;
    return node_revoked(p->node, who->key) ||
           (who->role == ROLE_NODE && node_knows_removed(p->node, who->node));
}

int web_service_start(const struct daemon_conf *conf, const char *conf_path,
                      const struct node *node, struct job_service *jobs, struct metrics *metrics,
                      struct web_service **ret, struct errmsg *msg)
{
    struct client *client;
    const struct client_options co = {.conf = conf_path, .name = "status page", .monitors = true};
    int err = client_create(&co, &client, msg);
    if (err < 0)
        return err;
    struct web_service *p = g_new0(struct web_service, 1);
    p->node = node;
    p->metrics = metrics;
    p->jobs = jobs;
    p->client = client;
    p->view = volume_view_create(client);
    p->quotas = quota_reporter_create(p->view, jobs);
    const struct http_options o = {.address = conf->http,
                                   .cert = conf->cert,
                                   .key = conf->key,
                                   .ca = conf->ca,
                                   .is_revoked = is_revoked,
                                   .ctx = p};
    const struct page_options page = {.client = client,
                                      .node = conf->node,
                                      .data_dir = conf->data,
                                      .jobs = {volume_view_read_jobs, p->view},
                                      .quotas = {quota_reporter_read, p->quotas}};
    err = http_create(&o, &p->http, msg);
    if (err == 0)
        err = page_create(&page, p->http, &p->page, msg);
    if (err == 0) {
        add_pages(p);
        err = http_start(p->http, msg);
    }
    if (err < 0) {
        web_service_stop(p);
        return err;
    }
    *ret = p;
    return 0;
}

void web_service_stop(struct web_service *p)
{
    if (!p)
        return;
    http_destroy(p->http);
    page_destroy(p->page);
    quota_reporter_destroy(p->quotas);
    volume_view_destroy(p->view);
    client_destroy(p->client);
    g_free(p);
}
