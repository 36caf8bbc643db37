/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The coordinator: the leader of group 0 turns the records of jobs into assignments, again and
 * again.
 *
 * A turn reads the workers' heartbeats and the active jobs, does one step of each, and writes every
 * worker's inbox that changed. It keeps nothing that a successor would need. A number from key 'c'
 * orders coordinators: each stamps the records it takes over, and every write compares the stamp.
 */
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include "cluster/base/clock.h"
#include "mr/service/coord/background.h"
#include "mr/service/coord/listing_threads.h"
#include "mr/service/coord/job_snapshot.h"
#include "mr/service/coord/removed_jobs.h"
#include "mr/service/coord/snapshot_queue.h"
#include "mr/service/coord/spares.h"

#define IDLE_MS   15000
#define RETRY_MS  300
#define YIELD_MS  1000 /* for the coordinator that deposed us, before we take over again */
#define STEPS_MAX 10   /* of one job in one turn */

/* A number above all earlier ones. A coordinator that reads a higher one in a record is deposed. */
static int take_number(struct coord *c)
{
    struct bytes key = key_coordinator(&c->arena), v;
    uint64_t version;
    uint8_t p[8];
    if (c->number)
        return 0;
    int rc = state_get(&c->state, &c->arena, key, &v, &version);
    if (rc < 0)
        return rc;
    uint64_t number = (v.n == 8 ? get_le64(v.p) : 0) + 1;
    put_le64(p, number);
    rc = state_replace(&c->state, key, version, bytes_of(p, sizeof p));
    if (rc == 0) {
        c->number = number;
        service_log(c->s, LOG_INFO, "coordinator starts number=%llu", (unsigned long long)number);
    }
    return rc;
}

/* Does all that can be done for a job now. */
static int step_job(struct coord *c, struct bytes name, uint64_t listed)
{
    guint keep_jobs = c->jobs->len, keep_attempts = c->attempts->len, keep_claims = c->claims->len;
    size_t incremental_wait = c->rest.jobs;
    bool again = true;
    int rc = 0;
    for (int k = 0; k < STEPS_MAX && again && rc == 0 && !c->deposed; k++) {
        again = false;
        rc = coord_step(c, name, listed, &again);
        if (again || rc < 0) { /* what the step noted is out of date */
            g_array_set_size(c->jobs, keep_jobs);
            g_array_set_size(c->attempts, keep_attempts);
            g_array_set_size(c->claims, keep_claims);
            c->rest.jobs = incremental_wait;
        }
    }
    return again && rc == 0 ? -ERR_FAILED : rc;
}

static int by_version(const void *a, const void *b)
{
    const struct state_pair *x = a, *y = b;
    return x->version < y->version ? -1 : x->version > y->version;
}

/* Moves the jobs to the front that this turn looks at: of each user those that were launched first.
 * Returns their number. A job that was looked at once is looked at until it has ended. */
static size_t choose_jobs(struct state_pair *jobs, size_t n)
{
    GHashTable *users = g_hash_table_new(NULL, NULL);
    size_t chosen = 0;
    qsort(jobs, n, sizeof *jobs, by_version);
    for (size_t i = 0; i < n; i++) {
        uint32_t uid;
        if (active_uid(jobs[i].value, &uid)) {
            gpointer user = GUINT_TO_POINTER(uid);
            guint his = GPOINTER_TO_UINT(g_hash_table_lookup(users, user));
            if (his == JOBS_AT_ONCE)
                continue;
            g_hash_table_insert(users, user, GUINT_TO_POINTER(his + 1));
        }
        jobs[chosen++] = jobs[i];
    }
    g_hash_table_unref(users);
    return chosen;
}

/* A group without a quorum gives no answer, and the jobs that it holds wait. After the first of
 * them the coordinator waits less long for answers, so that the other jobs are not held up. */
static int step_jobs(struct coord *c, const struct state_pair *jobs, size_t n)
{
    int rc = 0;
    if (c->silence)
        coord_be_patient(c, c->s->o.tick_ms);
    c->silence = false;
    for (size_t i = 0; i < n && rc == 0 && !c->deposed; i++) {
        struct bytes name =
            bytes_of(jobs[i].key.p + KEY_REGISTRY_HEAD, jobs[i].key.n - KEY_REGISTRY_HEAD);
        rc = step_job(c, name, jobs[i].version);
        if (rc < 0 && (rc = coord_waits(c, name, rc)) == 0)
            rc = coord_leave_job(c, name);
    }
    if (rc == 0 && !c->deposed)
        rc = coord_schedule(c);
    coord_be_patient(c, c->s->o.lease_ms);
    return rc;
}

/* Do all jobs still rest, as they did in the last turn? */
static bool all_rest(const struct coord *c, const struct state_pair *jobs, size_t n)
{
    uint64_t newest = 0;
    for (size_t i = 0; i < n; i++)
        newest = MAX(newest, jobs[i].version);
    return c->rest.jobs == n && c->rest.listed == n && c->rest.newest == newest;
}

static void note_rest(struct coord *c, const struct state_pair *jobs, size_t n)
{
    c->rest.listed = n;
    c->rest.newest = 0;
    for (size_t i = 0; i < n; i++)
        c->rest.newest = MAX(c->rest.newest, jobs[i].version);
}

static int coord_turn(struct coord *c)
{
    struct bytes lo, hi;
    struct state_pair *jobs;
    size_t n;
    g_array_set_size(c->jobs, 0);
    g_array_set_size(c->attempts, 0);
    g_array_set_size(c->claims, 0);
    background_turn(c);
    int rc = take_number(c);
    if (rc == 0) {
        key_registry_range(&c->arena, 'l', &lo, &hi);
        rc = state_scan(&c->state, &c->arena, lo, hi, &jobs, &n);
    }
    if (rc < 0)
        return rc;
    if (!n && c->idle)
        return 0;
    bool active = n && !all_rest(c, jobs, n);
    if (active && !c->active) {
        rc = coord_see_workers(c); /* the heartbeats from before they are woken */
        coord_wake_workers(c);
    }
    c->active = active;
    c->idle = false;
    c->rest.jobs = 0;
    c->rest.until_ns = UINT64_MAX;
    note_rest(c, jobs, n);
    c->s->n_jobs = (unsigned)n;
    if (rc == 0)
        rc = coord_see_workers(c);
    if (rc == 0)
        rc = step_jobs(c, jobs, choose_jobs(jobs, n));
    if (rc == 0 && !c->deposed) {
        search_turn(c);
        snapshot_queue_turn(c);
        rc = coord_write_inboxes(c);
        c->idle = rc == 0 && !n;
    }
    if (rc == 0 && !c->active && c->rest.jobs < n) /* one rests no more: wake the workers at once */
        rc = -ERR_FAILED;
    return rc;
}

/* How long to wait for the bell. */
static unsigned pause_of(const struct coord *c)
{
    uint64_t now = clock_wall_ns(), until = MAX(c->rest.until_ns, now);
    unsigned most = c->active ? c->s->o.tick_ms : IDLE_MS;
    if (c->active && c->searches->len) /* the end of a search rings no bell */
        most = MIN(most, SEARCH_SOON_MS);
    return c->rest.jobs ? (unsigned)MIN((until - now) / 1000000 + 1, most) : most;
}

/* Sleeps until somebody rings or it is time to look. */
static int wait_bell(struct coord *c)
{
    struct txn t CLEANUP(txn_finish) = {0};
    int rc = client_wait_key(c->state.client, &t, key_bell(&c->arena), c->bell_version, pause_of(c),
                             &c->cancel);
    if (rc == 0)
        c->bell_version = t.reply.reads[0].version;
    return rc == -ERR_TIMEOUT ? 0 : rc;
}

static int coord_lead(struct coord *c)
{
    int rc = state_init(&c->state, c->door->client, &c->cancel);
    coord_be_patient(c, c->s->o.lease_ms);
    while (rc == 0 && !c->stop && !c->deposed && !c->door->lost) {
        arena_reset(&c->arena);
        rc = coord_turn(c);
        if (rc == 0 && !c->deposed)
            removed_jobs_sweep(c);
        if (rc == -ERR_FAILED)
            rc = 0;
        else if (rc == 0)
            rc = wait_bell(c);
    }
    return rc;
}

static void pause_ms(struct coord *c, int ms)
{
    struct pollfd p = {c->cancel.fd, POLLIN, 0};
    poll(&p, 1, ms);
}

/* The coordinator that deposed us may lead: then we are stopped soon. Or its node has lost
 * leadership again: then nobody but us would go on. */
static void begin_again(struct coord *c)
{
    service_log(c->s, LOG_INFO, "coordinator deposed number=%llu", (unsigned long long)c->number);
    pause_ms(c, YIELD_MS);
    g_ptr_array_set_size(c->workers, 0);
    g_hash_table_remove_all(c->spares);
    c->number = 0;
    c->deposed = c->active = c->idle = false;
}

static void *coord_main(void *arg)
{
    struct coord *c = arg;
    volume_thread_cancel(&c->cancel);
    while (!c->stop) {
        int rc = door_enter(c->s, &c->door, NULL);
        if (rc == 0) {
            rc = coord_lead(c);
            g_ptr_array_set_size(c->searches, 0);
            g_ptr_array_set_size(c->background, 0);
            door_failed(c->door, rc);
            door_leave(TAKE(c->door));
        }
        if (rc < 0 && !c->stop) {
            if (rc != -ERR_CANCELED)
                service_log(c->s, LOG_WARN, "coordinator: %s", err_text(rc));
            pause_ms(c, RETRY_MS);
        }
        if (c->deposed)
            begin_again(c);
    }
    volume_thread_cancel(NULL);
    return NULL;
}

/* --- life ------------------------------------------------------------------------------------- */

struct coord *coord_create(struct mr_service *s)
{
    struct coord *c = g_new0(struct coord, 1);
    c->s = s;
    c->cancel.fd = -1;
    c->workers = g_ptr_array_new_with_free_func(coord_free_worker);
    c->jobs = g_array_new(FALSE, TRUE, sizeof(struct running_record));
    c->attempts = g_array_new(FALSE, TRUE, sizeof(struct coord_attempt));
    c->searches = g_ptr_array_new_with_free_func(search_end);
    c->background = g_ptr_array_new_with_free_func(background_end);
    c->spares = spares_table();
    c->renewals = job_snapshot_renewals();
    c->snapshot_queue = snapshot_queue_create();
    c->claims = g_array_new(FALSE, TRUE, sizeof(struct coord_claim));
    c->served = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
    return c;
}

int coord_start(struct coord *c)
{
    int rc = client_cancel_init(&c->cancel);
    if (rc == 0 && pthread_create(&c->thread, NULL, coord_main, c) != 0) {
        client_cancel_finish(&c->cancel);
        rc = -ERR_NO_MEMORY;
    }
    c->have_thread = rc == 0;
    return rc;
}

void coord_stop(struct coord *c)
{
    if (!c->have_thread)
        return;
    c->stop = true;
    client_cancel_fire(&c->cancel);
    pthread_join(c->thread, NULL);
    c->have_thread = false;
}

void coord_destroy(struct coord *c)
{
    if (!c)
        return;
    coord_stop(c);
    if (c->cancel.fd >= 0)
        client_cancel_finish(&c->cancel);
    g_ptr_array_unref(c->workers);
    g_array_unref(c->jobs);
    g_array_unref(c->attempts);
    g_array_unref(c->claims);
    g_array_unref(c->renewals);
    snapshot_queue_destroy(c->snapshot_queue);
    g_ptr_array_unref(c->searches);
    g_ptr_array_unref(c->background);
    g_hash_table_unref(c->spares);
    g_hash_table_unref(c->served);
    arena_finish(&c->arena);
    g_free(c);
}
