/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/service/service_impl.h"

#include <errno.h>
#include <poll.h>
#include <string.h>
#include <sys/random.h>
#include <sys/stat.h>
#include <unistd.h>
#include "mr/base/cgroup.h"
#include "mr/service/coord/coord.h"
#include "mr/service/worker/worker.h"

#define START_PAUSE_MS 500

static int make_dir(const char *path, mode_t mode, struct errmsg *msg)
{
    if (mkdir(path, mode) < 0 && errno != EEXIST)
        return errmsg_set(msg, err_from_errno(errno), "%s: %s", path, strerror(errno));
    return 0;
}

/* What an earlier process has left is useless, except for retained map output. Its tasks are ended
 * before their files are removed. */
static int empty_data_dir(struct mr_service *s, struct errmsg *msg)
{
    char *jobs = g_strdup_printf("%s/jobs", s->o.data), *tmp = g_strdup_printf("%s/tmp", s->o.data);
    char *note = g_strdup_printf("%s/cgroup", s->o.data);
    int rc = make_dir(s->o.data, 0711, msg);
    if (rc == 0)
        s->cgroup = cgroup_begin(note);
    if (!retained_adopt(s))
        remove_tree(jobs);
    remove_tree(tmp);
    if (rc == 0)
        rc = make_dir(jobs, 0700, msg);
    if (rc == 0)
        rc = make_dir(tmp, 0711, msg);
    g_free(jobs);
    g_free(tmp);
    g_free(note);
    return rc;
}

static const char *job_user_of(const struct mr_service_options *o)
{
    return o->job_user ? o->job_user : "nobody";
}

static int check_machine(struct mr_service *s, struct errmsg *msg)
{
    if (access(s->o.task_path, X_OK) < 0)
        return errmsg_set(msg, -ERR_CONFIG, "%s: %s", s->o.task_path, strerror(errno));
    return service_find_job_user(s, msg);
}

int mr_service_check(const struct mr_service_options *o, struct errmsg *msg)
{
    struct mr_service s = {.o = {.task_path = o->task_path, .job_user = job_user_of(o)}};
    return check_machine(&s, msg);
}

int mr_service_create(const struct mr_service_options *o, struct mr_service **ret,
                      struct errmsg *msg)
{
    struct mr_service *s = g_new0(struct mr_service, 1);
    long cores = sysconf(_SC_NPROCESSORS_ONLN);
    pthread_mutex_init(&s->lock, NULL);
    pthread_mutex_init(&s->lead_lock, NULL);
    pthread_mutex_init(&s->results_lock, NULL);
    s->results = g_hash_table_new_full(g_str_hash, g_str_equal, NULL, g_free);
    s->o = *o;
    s->o.conf = g_strdup(o->conf);
    s->o.data = g_strdup(o->data);
    s->o.job_user = g_strdup(job_user_of(o));
    s->o.task_path = g_strdup(o->task_path);
    s->o.slots = o->slots ? o->slots : (unsigned)MAX(cores, 1);
    s->o.tick_ms = o->tick_ms ? o->tick_ms : 500;
    s->o.lease_ms = o->lease_ms ? o->lease_ms : 5000;
    int rc = 0;
    if (getrandom(&s->incarnation, sizeof s->incarnation, 0) != sizeof s->incarnation)
        rc = errmsg_set(msg, -ERR_IO, "getrandom: %s", strerror(errno));
    if (rc == 0)
        rc = check_machine(s, msg);
    if (rc == 0)
        rc = empty_data_dir(s, msg);
    if (rc < 0) {
        mr_service_destroy(s);
        return rc;
    }
    s->worker = worker_create(s);
    *ret = s;
    return 0;
}

int mr_service_start(struct mr_service *s, struct errmsg *msg)
{
    int rc = worker_start(s->worker);
    return rc < 0 ? errmsg_set(msg, rc, "starting the worker: %s", err_text(rc)) : 0;
}

void mr_service_lead(struct mr_service *s, bool leading)
{
    pthread_mutex_lock(&s->lead_lock);
    if (leading && !s->coord && !s->stopping) {
        s->coord = coord_create(s);
        while (coord_start(s->coord) < 0 && !s->stopping) { /* no other node would start one */
            service_log(s, LOG_ERROR, "coordinator cannot start: no thread");
            poll(NULL, 0, START_PAUSE_MS);
        }
    } else if (!leading && s->coord) {
        coord_stop(s->coord);
        coord_destroy(TAKE(s->coord));
        s->n_jobs = 0;
        service_forget_result(s, BYTES_NONE);
    }
    pthread_mutex_unlock(&s->lead_lock);
}

unsigned service_slots(const struct mr_service *s)
{
    return s->o.drained && s->o.drained(s->o.ctx, s->o.node) ? 0 : s->o.slots;
}

void mr_service_get_figures(const struct mr_service *s, struct mr_figures *ret)
{
    *ret = (struct mr_figures){.slots = service_slots(s),
                               .running = s->n_running,
                               .started = s->n_started,
                               .jobs = s->n_jobs};
}

void mr_service_stop(struct mr_service *s)
{
    s->stopping = true;
    mr_service_lead(s, false);
    if (s->worker)
        worker_stop(s->worker);
}

void mr_service_destroy(struct mr_service *s)
{
    if (!s)
        return;
    mr_service_stop(s);
    if (s->worker)
        retained_save(s);
    worker_destroy(s->worker);
    cgroup_remove(s->cgroup);
    door_leave(s->door);
    door_leave(s->waiting);
    pthread_mutex_destroy(&s->lock);
    pthread_mutex_destroy(&s->lead_lock);
    pthread_mutex_destroy(&s->results_lock);
    g_hash_table_unref(s->results);
    g_free((char *)(uintptr_t)s->o.conf);
    g_free((char *)(uintptr_t)s->o.data);
    g_free((char *)(uintptr_t)s->o.job_user);
    g_free((char *)(uintptr_t)s->o.task_path);
    g_free(s);
}
