/* SPDX-License-Identifier: Apache-2.0 */
/*
 * job_service.c - runs mr/'s service beside the node.
 *
 * The loop's thread never waits for it: following the leadership (which may have to wait for a
 * coordinator thread to end) and answering FETCH (which reads a file) are done by two threads of
 * our own. FETCH requests wait in a bounded queue; beyond it they are answered BUSY, and the
 * fetcher asks again.
 */
#include <pthread.h>
#include "cluster/raftfsd/job_service.h"
#include "cluster/base/buf.h"
#include "cluster/base/msg.h"
#include "cluster/base/program.h"
#include "cluster/base/clock.h"
#include "cluster/base/proto/counters.h"
#include "cluster/http/exposition.h"
#include "cluster/node/member/settings.h"
#include "cluster/raftfsd/local_reader.h"
#include "mr/service/service.h"

#define FETCHES_MAX 256

struct fetch {
    struct node *node;
    uint64_t conn_token, id;
    struct buf *body;
    struct enc answer;
};

struct job_service {
    char **secrets;
    struct host *host;
    struct node *node;
    struct local_reader *near;
    struct mr_service *mr;
    pthread_mutex_t lock;
    pthread_cond_t changed;
    bool leading, stop; /* lock */
    GQueue fetches;     /* lock */
    pthread_t lead_thread, fetch_thread;
    bool has_lead_thread, has_fetch_thread;
};

/* --- leadership --- */

static void *lead_main(void *arg)
{
    struct job_service *s = arg;
    bool told = false;

    pthread_mutex_lock(&s->lock);
    while (!s->stop) {
        if (told == s->leading) {
            (void)pthread_cond_wait(&s->changed, &s->lock);
            continue;
        }
        told = s->leading;
        pthread_mutex_unlock(&s->lock);
        mr_service_lead(s->mr, told);
        pthread_mutex_lock(&s->lock);
    }
    pthread_mutex_unlock(&s->lock);
    return NULL;
}

void job_service_lead(struct job_service *s, uint32_t gid, bool leading)
{
    if (gid != 0)
        return;
    pthread_mutex_lock(&s->lock);
    s->leading = leading;
    pthread_cond_broadcast(&s->changed);
    pthread_mutex_unlock(&s->lock);
}

bool job_service_leads(struct job_service *s)
{
    pthread_mutex_lock(&s->lock);
    bool leading = s->leading;
    pthread_mutex_unlock(&s->lock);
    return leading;
}

/* --- shuffle --- */

static void fetch_free(struct fetch *f)
{
    buf_unref(f->body);
    enc_finish(&f->answer);
    g_free(f);
}

static void answer(void *arg) /* on the loop's thread */
{
    struct fetch *f = arg;

    node_answer(f->node, f->conn_token, enc_view(&f->answer));
    fetch_free(f);
}

static void serve(struct job_service *s, struct fetch *f)
{
    struct arena a CLEANUP(arena_finish) = {0};
    struct msg_status refused = {.status = ERR_INVALID};
    struct msg_fetch m;

    if (dec_fetch(buf_bytes(f->body), &a, &m) < 0) {
        FRAME(&f->answer, status, f->id, &refused);
    } else {
        size_t at = frame_begin(&f->answer);
        mr_service_fetch(s->mr, &m, &f->answer);
        frame_end(&f->answer, at, MSG_fetch_reply, f->id);
    }
    host_post(s->host, answer, f);
}

static void *fetch_main(void *arg)
{
    struct job_service *s = arg;

    pthread_mutex_lock(&s->lock);
    while (!s->stop) {
        struct fetch *f = g_queue_pop_head(&s->fetches);
        if (!f) {
            (void)pthread_cond_wait(&s->changed, &s->lock);
            continue;
        }
        pthread_mutex_unlock(&s->lock);
        serve(s, f);
        pthread_mutex_lock(&s->lock);
    }
    pthread_mutex_unlock(&s->lock);
    return NULL;
}

bool job_service_serve(struct job_service *s, struct net_conn *c, unsigned type, uint64_t id,
                       struct bytes body)
{
    struct msg_status busy = {.status = ERR_BUSY};

    if (type != MSG_fetch)
        return false;
    struct fetch *f = g_new0(struct fetch, 1);
    *f = (struct fetch){.node = s->node,
                        .conn_token = node_conn_token(s->node, c),
                        .id = id,
                        .body = buf_copy(body)};
    pthread_mutex_lock(&s->lock);
    bool room = g_queue_get_length(&s->fetches) < FETCHES_MAX;
    if (room) {
        g_queue_push_tail(&s->fetches, f);
        pthread_cond_broadcast(&s->changed);
    }
    pthread_mutex_unlock(&s->lock);
    if (!room) {
        FRAME(&f->answer, status, id, &busy);
        answer(f);
    }
    return true;
}

/* --- metrics --- */

static uint64_t age_s(const struct mr_result *r)
{
    uint64_t now = clock_wall_ns();
    return (now - MIN(now, r->verified_ns)) / 1000000000;
}

/* Health learns by these counters that this node does not confine what it should. */
static void add_confinement(const struct job_service *s, struct counter_list *list)
{
    const char *cause;
    const enum mr_confinement state = mr_service_confinement(s->mr, &cause);
    struct job_policy policy;
    if (state == MR_CONFINES || !node_job_policy(s->node, &policy) || policy.access == JOBS_OFF ||
        node_setting(s->node, SETTING_JOB_ACCESS) == REACH_ALL)
        return;
    counter_add(list,
                state == MR_IN_CONTAINER ? COUNTER_commands_unconfined : COUNTER_commands_refused, 1);
}

void job_service_counters(const struct job_service *s, struct counter_list *list)
{
    g_autoptr(GArray) results = mr_service_results(s->mr);
    uint64_t failed = 0, oldest[2] = {0}; /* by `failed` */
    for (guint i = 0; i < results->len; i++) {
        const struct mr_result *r = &g_array_index(results, struct mr_result, i);
        failed += r->failed;
        oldest[r->failed] = MAX(oldest[r->failed], age_s(r));
    }
    if (results->len > 0) {
        counter_add(list, COUNTER_results, results->len);
        counter_add(list, COUNTER_results_failed, failed);
        counter_add(list, COUNTER_results_age_s, oldest[failed > 0]);
    }
    add_confinement(s, list);
}

static void expose_results(const struct job_service *s, struct exposition *e)
{
    g_autoptr(GArray) results = mr_service_results(s->mr);
    const struct mr_result *r = (const struct mr_result *)(void *)results->data;
    expose(e, "raftfs_job_result_age_seconds", GAUGE,
           "Time since the result of an incremental job was known to match its input.");
    for (guint i = 0; i < results->len; i++)
        expose_value(e, (double)age_s(&r[i]), "name", r[i].job, NULL);
    expose(e, "raftfs_job_update_failed", GAUGE,
           "1 if the last update of an incremental job has failed.");
    for (guint i = 0; i < results->len; i++)
        expose_value(e, r[i].failed, "name", r[i].job, NULL);
}

void job_service_expose(const struct job_service *s, struct exposition *e)
{
    struct mr_figures f;
    mr_service_get_figures(s->mr, &f);
    expose(e, "raftfs_jobs", GAUGE, "Jobs in progress; reported by the leader of group 0.");
    expose_value(e, f.jobs, NULL);
    expose(e, "raftfs_task_slots", GAUGE, "Tasks that may run here at a time.");
    expose_value(e, f.slots, NULL);
    expose(e, "raftfs_running_tasks", GAUGE, "Tasks running here.");
    expose_value(e, f.running, NULL);
    expose(e, "raftfs_started_tasks_total", COUNTER, "Tasks started here.");
    expose_value(e, (double)f.started, NULL);
    expose_results(s, e);
}

/* --- life --- */

static void on_log(void *ctx, enum log_level level, const char *text)
{
    (void)ctx;
    log_event(level, "%s", text);
}

static bool is_drained(void *ctx, uint32_t id)
{
    (void)id;
    return node_drained(ctx);
}

static bool get_policy(void *ctx, struct job_policy *ret)
{
    return node_job_policy(ctx, ret);
}

static bool level_stays(void *ctx)
{
    return node_level_stays(ctx);
}

/* raftfs-task: installed under libexec beside us, else in the build tree. */
static char *find_task(void)
{
    static const char *const places[] = {"../libexec/raftfs/raftfs-task", "raftfs-task",
                                         "mr/raftfs-task", NULL};
    return program_beside(places);
}

static int task_is_missing(struct errmsg *msg)
{
    return errmsg_set(msg, -ERR_NOT_FOUND,
                      "raftfs-task is neither in libexec/raftfs nor beside raftfsd: install it");
}

int job_service_check(const struct daemon_conf *conf, struct errmsg *msg)
{
    g_autofree char *task = find_task();
    const struct mr_service_options o = {.job_user = conf->job_user, .task_path = task};
    int r = task ? mr_service_check(&o, msg) : task_is_missing(msg);
    return r < 0 ? errmsg_prefix(msg, r, "jobs") : 0;
}

void job_service_stop(struct job_service *s)
{
    struct fetch *f;

    if (!s)
        return;
    pthread_mutex_lock(&s->lock);
    s->stop = true;
    pthread_cond_broadcast(&s->changed);
    pthread_mutex_unlock(&s->lock);
    if (s->mr)
        mr_service_stop(s->mr);
    if (s->has_lead_thread)
        (void)pthread_join(s->lead_thread, NULL);
    if (s->has_fetch_thread)
        (void)pthread_join(s->fetch_thread, NULL);
    mr_service_destroy(s->mr);
    local_reader_destroy(s->near);
    while ((f = g_queue_pop_head(&s->fetches)))
        fetch_free(f);
    pthread_cond_destroy(&s->changed);
    pthread_mutex_destroy(&s->lock);
    g_strfreev(s->secrets);
    g_free(s);
}

static int start_threads(struct job_service *s, struct errmsg *msg)
{
    s->has_lead_thread = pthread_create(&s->lead_thread, NULL, lead_main, s) == 0;
    s->has_fetch_thread = pthread_create(&s->fetch_thread, NULL, fetch_main, s) == 0;
    if (!s->has_lead_thread || !s->has_fetch_thread)
        return errmsg_set(msg, -ERR_NO_MEMORY, "cannot start the job service's threads");
    return 0;
}

/* Beside the node's key lie those of the CA and of clients, and beside a private store's data its sockets. */
static char **list_secrets(const struct daemon_conf *conf)
{
    g_autofree char *dir = g_path_get_dirname(conf->key ? conf->key : conf->data);
    const char *const paths[] = {conf->data, dir, conf->key};
    GPtrArray *secrets = g_ptr_array_new();
    for (size_t i = 0; i < ARRAY_LEN(paths) && paths[i]; i++) {
        char real[PATH_MAX];
        if (realpath(paths[i], real) && strcmp(real, "/") != 0)
            g_ptr_array_add(secrets, g_strdup(real));
    }
    g_ptr_array_add(secrets, NULL);
    return (char **)g_ptr_array_free(secrets, FALSE);
}

int job_service_start(const struct daemon_conf *conf, const char *conf_path, struct host *host,
                      struct node *node, struct activity *activity, struct job_service **ret,
                      struct errmsg *msg)
{
    struct job_service *s = g_new0(struct job_service, 1);
    char *task = find_task();
    char *data = g_build_filename(conf->data, "mr", NULL);
    s->secrets = list_secrets(conf);
    struct mr_service_options o = {.conf = conf_path,
                                   .node = conf->node,
                                   .near = local_reader_create(host, node),
                                   .activity = activity,
                                   .data = data,
                                   .slots = conf->job_slots,
                                   .job_user = conf->job_user,
                                   .min_uid = conf->job_min_uid,
                                   .task_path = task,
                                   .cluster = conf->cluster,
                                   .private_store = !conf->ca,
                                   .secrets = (const char *const *)s->secrets,
                                   .log = on_log,
                                   .drained = is_drained,
                                   .policy = get_policy,
                                   .level_stays = level_stays,
                                   .ctx = node};
    int r = 0;

    s->host = host;
    s->node = node;
    s->near = o.near;
    pthread_mutex_init(&s->lock, NULL);
    pthread_cond_init(&s->changed, NULL);
    g_queue_init(&s->fetches);
    if (!task)
        r = task_is_missing(msg);
    if (r == 0)
        r = mr_service_create(&o, &s->mr, msg);
    if (r == 0)
        r = mr_service_start(s->mr, msg);
    if (r == 0)
        r = start_threads(s, msg);
    g_free(data);
    g_free(task);
    if (r < 0) {
        job_service_stop(s);
        return errmsg_prefix(msg, r, "jobs");
    }
    *ret = s;
    return 0;
}
