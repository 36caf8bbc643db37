/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The worker: makes what runs here equal to what the inbox says, and tells that it is alive.
 *
 * The inbox is the whole truth about what this node shall run: attempts that are in it and not here
 * are started, those that are here and not in it are ended. Nothing is lost when a message is,
 * because there are no messages. An attempt that was ended may be listed again. It starts anew, unless
 * it may have won: then its output is still there, and it counts as lost (attempt.c).
 */
#include <errno.h>
#include <dirent.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>
#include "cluster/base/clock.h"
#include "mr/service/worker/attempt.h"
#include "mr/service/worker/confiner.h"
#include "mr/service/worker/worker.h"

#define ASLEEP_MS  20000
#define RETRY_MS   500
#define GOODBYE_MS 500

struct worker {
    struct mr_service *s;
    struct fork_server *fork_server;
    pthread_t thread;
    bool have_thread;
    struct client_cancel cancel;
    GPtrArray *attempts;    /* running or ended, still in the inbox */
    uint64_t beat, beat_ns; /* the last heartbeat, and when it was */
    bool awake, registered;
    bool has_no_slots; /* in the last heartbeat */
    bool again; /* an attempt must end before it starts anew: look at the inbox once more */
    uint64_t inbox_version;
};

/* --- reconciling ------------------------------------------------------------------------------ */

static bool listed(const struct attempt *a, const struct inbox_record *x)
{
    for (uint32_t i = 0; i < x->n_attempts; i++)
        if (attempt_is(a, &x->attempts[i]))
            return true;
    return false;
}

static void end_unlisted(struct worker *w, const struct inbox_record *x)
{
    for (guint i = 0; i < w->attempts->len; i++) {
        struct attempt *a = w->attempts->pdata[i];
        if (!listed(a, x))
            attempt_cancel(a);
    }
    for (guint i = w->attempts->len; i-- > 0;) {
        struct attempt *a = w->attempts->pdata[i];
        if (attempt_ended(a) && (attempt_canceled(a) || !listed(a, x))) {
            g_ptr_array_remove_index_fast(w->attempts, i);
            attempt_destroy(a);
        }
    }
}

/* Starts the attempts that are in the inbox and not here. An error: some could not be started. */
static int start_listed(struct worker *w, const struct inbox_record *x)
{
    int ret = 0;
    for (uint32_t i = 0; i < x->n_attempts; i++) {
        const struct running_record *r = &x->attempts[i];
        struct attempt *a = NULL;
        for (guint k = 0; k < w->attempts->len && !a; k++)
            if (attempt_is(w->attempts->pdata[k], r))
                a = w->attempts->pdata[k];
        w->again |= a && attempt_canceled(a);
        if (a)
            continue;
        fork_server_launch(w->fork_server, w->s->o.task_path);
        int rc = attempt_start(w->s, w->fork_server, r, &a);
        if (rc == 0) {
            g_ptr_array_add(w->attempts, a);
            continue;
        }
        service_log(w->s, LOG_ERROR, "attempt cannot start: %s", err_text(rc));
        ret = rc;
    }
    return ret;
}

static void *remove_main(void *path)
{
    remove_tree(path);
    g_free(path);
    return NULL;
}

/* Takes over the path. Another thread removes what is there: large files take long, and a silent
 * worker is taken for dead. */
static void remove_aside(struct worker *w, char *path, const char *name)
{
    pthread_t thread;
    char *aside = g_strdup_printf("%s/tmp/.%s", w->s->o.data, name); /* no attempt has this name */
    if (rename(path, aside) == 0) { /* so that it is found once only */
        g_free(path);
        path = TAKE(aside);
    }
    g_free(aside);
    if (pthread_create(&thread, NULL, remove_main, path) == 0)
        pthread_detach(thread); /* the next start removes what this process does not */
    else
        remove_main(path);
}

/* Removes the spills of jobs that are over. */
static void remove_old_spills(struct worker *w, const struct inbox_record *x)
{
    char *root = g_strdup_printf("%s/jobs", w->s->o.data);
    DIR *d = opendir(root);
    struct dirent *e;
    while (d && (e = readdir(d))) {
        bool keep = *e->d_name == '.';
        char *path = g_strdup_printf("%s/%s", root, e->d_name);
        for (uint32_t i = 0; i < x->n_jobs && !keep; i++) {
            char *live = spill_dir_path(w->s, x->jobs[i].job, x->jobs[i].epoch);
            keep = strcmp(live, path) == 0;
            g_free(live);
        }
        if (!keep)
            remove_aside(w, TAKE(path), e->d_name);
        g_free(path);
    }
    if (d)
        closedir(d);
    g_free(root);
}

static int worker_reconcile(struct worker *w, struct bytes value)
{
    struct arena a CLEANUP(arena_finish) = {0};
    struct inbox_record x = {0};
    int rc = value.n ? dec_inbox_record(value, &a, &x) : 0;
    if (rc < 0) {
        service_log(w->s, LOG_ERROR, "inbox of this worker is unreadable: %s", err_text(rc));
        return 0;
    }
    if (x.incarnation != w->s->incarnation) { /* meant for an earlier process of this node */
        x.n_attempts = 0;
        x.awake = false;
    }
    w->again = false;
    end_unlisted(w, &x);
    rc = start_listed(w, &x);
    remove_old_spills(w, &x);
    job_networks_sweep(w->s->confiner->networks, &x);
    w->awake = x.awake;
    return rc;
}

/* --- heartbeats ------------------------------------------------------------------------------- */

/* A job is planned by the records that the workers left before they slept. Jobs are allowed by then, so
 * those records ignore the setting. */
static unsigned slots_to_report(const struct worker *w)
{
    const unsigned slots = service_slots(w->s);
    return w->awake && !service_starts_tasks(w->s) ? 0 : slots;
}

static int worker_beat(struct worker *w, struct state *st, bool stopped)
{
    struct arena a CLEANUP(arena_finish) = {0};
    struct enc e CLEANUP(enc_finish) = {0};
    w->beat_ns = clock_mono_ns();
    struct worker_record r = {
        .incarnation = w->s->incarnation,
        .beat = ++w->beat,
        .slots = slots_to_report(w),
        .stopped = stopped,
        .running = arena_array(&a, w->attempts->len, sizeof *r.running),
    };
    for (guint i = 0; i < w->attempts->len; i++)
        if (!attempt_ended(w->attempts->pdata[i]))
            attempt_progress(w->attempts->pdata[i], &a, &r.running[r.n_running++]);
    enc_worker_record(&e, &r);
    int rc = state_put(st, key_worker(&a, w->s->o.node), enc_view(&e));
    w->has_no_slots = r.slots == 0 || (rc < 0 && w->has_no_slots);
    return rc;
}

/* The inbox changes with each task, and many tasks are short: they need no heartbeat each. But a
 * coordinator that has just called us waits for one; then nothing runs here. */
static bool beat_is_due(const struct worker *w)
{
    if (!w->awake)
        return w->has_no_slots && slots_to_report(w) > 0;
    return !w->attempts->len || clock_mono_ns() - w->beat_ns >= w->s->o.tick_ms * UINT64_C(1000000);
}

/* --- the thread ------------------------------------------------------------------------------- */

static int worker_turn(struct worker *w, struct door *d, struct state *st)
{
    struct arena a CLEANUP(arena_finish) = {0};
    struct txn t CLEANUP(txn_finish) = {0};
    bool was_awake = w->awake;
    unsigned wait = w->awake ? w->s->o.tick_ms : ASLEEP_MS;
    int rc = client_wait_key(d->client, &t, key_inbox(&a, w->s->o.node), w->inbox_version, wait,
                             &w->cancel);
    if (rc == 0) {
        w->inbox_version = t.reply.reads[0].version;
        rc = worker_reconcile(w, t.reply.reads[0].value);
        if (rc < 0) /* tries again after a pause; the coordinator may take us for dead meanwhile */
            w->inbox_version = 0;
    } else if (rc == -ERR_TIMEOUT) {
        rc = 0;
        if (w->again)
            w->inbox_version = 0;
    }
    if (rc == 0 && beat_is_due(w))
        rc = worker_beat(w, st, false);
    if (rc == 0 && w->awake && !was_awake)
        rc = state_ring(st); /* a coordinator waits to see which workers are there */
    return rc;
}

static int worker_work(struct worker *w, struct door *d)
{
    struct state st;
    int rc = state_init(&st, d->client, &w->cancel);
    if (rc == 0 && !w->registered) {
        rc = worker_beat(w, &st, false);
        if (rc == 0)
            rc = state_ring(&st);
        w->registered = rc == 0;
    }
    while (rc == 0 && !w->s->stopping)
        rc = worker_turn(w, d, &st);
    return rc;
}

static void worker_say_goodbye(struct worker *w)
{
    struct door *d CLEANUP(door_leave) = NULL;
    struct state st;
    pthread_mutex_lock(&w->s->lock);
    if (w->s->door && !w->s->door->lost) {
        d = w->s->door;
        d->refs++;
    }
    pthread_mutex_unlock(&w->s->lock);
    if (!d || !w->registered || state_init(&st, d->client, NULL) < 0)
        return;
    /* A cluster that is down does not hold up the shutdown: jobs then notice by the lease. */
    st.patience_ms = GOODBYE_MS;
    (void)!worker_beat(w, &st, true);
}

static void *worker_main(void *arg)
{
    struct worker *w = arg;
    volume_thread_cancel(&w->cancel);
    while (!w->s->stopping) {
        struct door *d CLEANUP(door_leave) = NULL;
        struct errmsg msg = {0};
        int rc = door_enter(w->s, &d, &msg);
        if (rc == 0) {
            rc = worker_work(w, d);
            door_failed(d, rc);
        }
        if (rc < 0 && !w->s->stopping) {
            struct pollfd p = {w->cancel.fd, POLLIN, 0};
            poll(&p, 1, RETRY_MS);
        }
    }
    volume_thread_cancel(NULL);
    for (guint i = 0; i < w->attempts->len; i++)
        attempt_cancel(w->attempts->pdata[i]);
    for (guint i = 0; i < w->attempts->len; i++)
        attempt_destroy(w->attempts->pdata[i]);
    g_ptr_array_set_size(w->attempts, 0);
    worker_say_goodbye(w);
    return NULL;
}

/* --- life ------------------------------------------------------------------------------------- */

struct worker *worker_create(struct mr_service *s)
{
    struct worker *w = g_new0(struct worker, 1);
    w->s = s;
    w->fork_server = fork_server_create();
    s->confiner = confiner_create(s);
    w->cancel.fd = -1;
    w->attempts = g_ptr_array_new();
    return w;
}

int worker_start(struct worker *w)
{
    int rc = client_cancel_init(&w->cancel);
    if (rc == 0 && pthread_create(&w->thread, NULL, worker_main, w) != 0)
        rc = -ERR_NO_MEMORY;
    w->have_thread = rc == 0;
    return rc;
}

void worker_stop(struct worker *w)
{
    if (!w->have_thread)
        return;
    client_cancel_fire(&w->cancel);
    pthread_join(w->thread, NULL);
    w->have_thread = false;
}

void worker_destroy(struct worker *w)
{
    if (!w)
        return;
    worker_stop(w);
    if (w->cancel.fd >= 0)
        client_cancel_finish(&w->cancel);
    g_ptr_array_unref(w->attempts);
    confiner_destroy(TAKE(w->s->confiner));
    fork_server_destroy(w->fork_server);
    g_free(w);
}
