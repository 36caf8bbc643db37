/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/raftfsd/activity_service.h"

#include "cluster/activity/activity.h"
#include "cluster/activity/collector.h"
#include "cluster/base/periodic.h"
#include "cluster/node/member/settings.h"

struct activity_service {
    const struct daemon_conf *conf;
    struct host *host;
    struct node *node;
    struct collector *collector;
    struct activity *jobs;
    char *jobs_name;
    struct periodic timer;
};

struct reply {
    struct activity_service *s;
    uint64_t conn_token, id;
    struct enc frame;
};

/* A private store, which has no CA, records nothing. */
static void follow_setting(void *service)
{
    struct activity_service *s = service;

    if (s->conf->ca)
        collector_set_keep(s->collector, node_setting(s->node, SETTING_REMOVED_KEEP),
                           settings_are_known(s->node));
}

/* --- requests --------------------------------------------------------------------------------- */

static void send_reply(void *reply)
{
    struct reply *r = reply;

    node_answer(r->s->node, r->conn_token, enc_view(&r->frame));
    enc_finish(&r->frame);
    g_free(r);
}

static void send_status(struct reply *r, int err, uint32_t leader)
{
    const struct msg_status m = {.status = (uint16_t)-err, .leader = leader};

    FRAME(&r->frame, status, r->id, &m);
    send_reply(r);
}

static void serve_report(struct reply *r, const struct net_peer *from, struct bytes body)
{
    struct arena a CLEANUP(arena_finish) = {0};
    struct msg_activity_report m;
    struct raft_status group = {0};

    if (dec_activity_report(body, &a, &m) < 0)
        send_status(r, -ERR_INVALID, 0);
    else if (from->read_only && m.n_removed > 0)
        send_status(r, -ERR_DENIED, 0);
    else if (!node_group_status(r->s->node, 0, &group) || group.role != RAFT_LEADER)
        send_status(r, -ERR_NOT_LEADER, group.leader);
    else
        send_status(r, collector_add(r->s->collector, &m, from->text, false), 0);
}

static void serve_top(struct reply *r)
{
    const size_t at = frame_begin(&r->frame);

    collector_top(r->s->collector, &r->frame);
    frame_end(&r->frame, at, MSG_activity_loads, r->id);
    send_reply(r);
}

static void on_found(void *reply, struct bytes answer)
{
    struct reply *r = reply;
    const size_t at = frame_begin(&r->frame);

    enc_raw(&r->frame, answer.p, answer.n);
    frame_end(&r->frame, at, MSG_removed_found, r->id);
    host_post(r->s->host, send_reply, r);
}

static void serve_find(struct reply *r, struct bytes body)
{
    const int err = collector_find(r->s->collector, body, on_found, r);

    if (err < 0)
        send_status(r, err, 0);
}

bool activity_service_serve(struct activity_service *s, struct net_conn *c,
                            const struct net_peer *from, unsigned type, uint64_t id,
                            struct bytes body)
{
    follow_setting(s); /* A guest's request may lead to a record, too. */
    if (type != MSG_activity_report && type != MSG_activity_top && type != MSG_removed_find)
        return false;
    struct reply *r = g_new(struct reply, 1);
    *r = (struct reply){.s = s, .conn_token = node_conn_token(s->node, c), .id = id};
    if (type == MSG_activity_report)
        serve_report(r, from, body);
    else if (type == MSG_activity_top)
        serve_top(r);
    else
        serve_find(r, body);
    return true;
}

/* --- life ------------------------------------------------------------------------------------- */

static int collect_jobs(void *service, const struct msg_activity_report *m)
{
    const struct activity_service *s = service;

    return collector_add(s->collector, m, "", false);
}

static unsigned on_timer(void *service)
{
    struct activity_service *s = service;

    activity_report(s->jobs, s->jobs_name);
    host_post(s->host, follow_setting, s);
    return ACTIVITY_INTERVAL_MS;
}

int activity_service_create(const struct daemon_conf *conf, struct host *host, struct node *node,
                            struct activity_service **ret, struct errmsg *msg)
{
    struct activity_service *s = g_new(struct activity_service, 1);
    g_autofree char *dir = g_build_filename(conf->data, "removed", NULL);

    *s = (struct activity_service){.conf = conf,
                                   .host = host,
                                   .node = node,
                                   .jobs = activity_create(collect_jobs, s),
                                   .jobs_name = g_strdup_printf("n%u:jobs", conf->node)};
    int err = collector_create(dir, &s->collector);
    if (err == 0)
        err = periodic_start(&s->timer, on_timer, s, ACTIVITY_INTERVAL_MS);
    if (err < 0) {
        activity_service_destroy(s);
        return errmsg_set(msg, err, "cannot start a thread");
    }
    follow_setting(s);
    *ret = s;
    return 0;
}

void activity_service_destroy(struct activity_service *s)
{
    if (!s)
        return;
    periodic_stop(&s->timer);
    activity_flush(s->jobs, s->jobs_name);
    activity_destroy(s->jobs);
    collector_destroy(s->collector);
    g_free(s->jobs_name);
    g_free(s);
}

struct collector *activity_service_collector(const struct activity_service *s)
{
    return s->collector;
}

struct activity *activity_service_jobs(const struct activity_service *s)
{
    return s->jobs;
}
