/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/raftfsd/fair_pool.h"

#include <pthread.h>
#include "cluster/base/thread.h"

/* The jobs of one key in one lane. It exists while there are any. */
struct line {
    uint64_t key;
    GQueue jobs; /* that wait */
    unsigned running;
    bool due; /* in lane.due */
};

struct lane {
    struct fair_pool_lane is;
    GHashTable *lines; /* by key */
    GQueue due;        /* lines with a job that may begin; the next one first */
    unsigned running, jobs;
};

struct fair_pool {
    struct fair_pool_options o;
    pthread_mutex_t lock; /* all below */
    pthread_cond_t called, gone;
    struct lane lanes[FAIR_POOL_LANES];
    unsigned threads, threads_max, idle;
    unsigned calls; /* idle threads that were called, and have not come yet */
    bool finishing;
};

/* --- whose turn it is --------------------------------------------------------------------------- */

static void line_free(gpointer p)
{
    struct line *l = p;
    g_queue_clear(&l->jobs);
    g_free(l);
}

static struct line *line_of(struct lane *lane, uint64_t key)
{
    struct line *l = g_hash_table_lookup(lane->lines, &key);
    if (l)
        return l;
    l = g_new0(struct line, 1);
    l->key = key;
    g_queue_init(&l->jobs);
    g_hash_table_insert(lane->lines, &l->key, l);
    return l;
}

static void line_changed(struct lane *lane, struct line *l)
{
    if (!l->due && l->jobs.length > 0 && l->running < lane->is.threads_each) {
        l->due = true;
        g_queue_push_tail(&lane->due, l);
    }
    if (l->jobs.length == 0 && l->running == 0)
        g_hash_table_remove(lane->lines, &l->key);
}

static bool may_begin(const struct lane *lane)
{
    return lane->due.length > 0 && lane->running < lane->is.threads;
}

static void *begin_job(struct fair_pool *p, struct lane **ret_lane, struct line **ret_line)
{
    for (unsigned i = 0; i < FAIR_POOL_LANES; i++) {
        struct lane *lane = &p->lanes[i];
        if (!may_begin(lane))
            continue;
        struct line *l = g_queue_pop_head(&lane->due);
        void *job = g_queue_pop_head(&l->jobs);
        l->due = false;
        l->running++;
        lane->running++;
        line_changed(lane, l);
        *ret_lane = lane;
        *ret_line = l;
        return job;
    }
    return NULL;
}

static void end_job(struct lane *lane, struct line *l)
{
    l->running--;
    lane->running--;
    lane->jobs--;
    line_changed(lane, l);
}

/* --- threads ------------------------------------------------------------------------------------ */

/* False: nobody called for so long that the thread may end. */
static bool wait_for_call(struct fair_pool *p)
{
    const uint64_t until_ns = clock_deadline(p->o.idle_ms);
    p->idle++;
    while (p->calls == 0 && !p->finishing && cond_wait_until(&p->called, &p->lock, until_ns))
        continue;
    if (p->calls == 0) {
        p->idle--;
        return false;
    }
    p->calls--;
    return true;
}

static void *thread_main(void *arg)
{
    struct fair_pool *p = arg;
    struct lane *lane;
    struct line *l;
    pthread_mutex_lock(&p->lock);
    do {
        void *job;
        while ((job = begin_job(p, &lane, &l))) {
            pthread_mutex_unlock(&p->lock);
            p->o.run(p->o.ctx, job);
            pthread_mutex_lock(&p->lock);
            end_job(lane, l);
        }
    } while (wait_for_call(p));
    p->threads--;
    pthread_cond_broadcast(&p->gone);
    pthread_mutex_unlock(&p->lock);
    return NULL;
}

static bool start_thread(struct fair_pool *p)
{
    pthread_attr_t attr;
    pthread_t thread;
    pthread_attr_init(&attr);
    pthread_attr_setdetachstate(&attr, PTHREAD_CREATE_DETACHED);
    bool ok = pthread_create(&thread, &attr, thread_main, p) == 0;
    pthread_attr_destroy(&attr);
    p->threads += ok;
    return ok;
}

/* An idle thread is called once, and then no longer idle: two jobs need two threads. When there are as
 * many as jobs may run, one of them is about to look for the next. */
static bool call_thread(struct fair_pool *p)
{
    if (p->idle == 0)
        return p->threads == p->threads_max || start_thread(p);
    p->idle--;
    p->calls++;
    pthread_cond_signal(&p->called);
    return true;
}

/* --- the pool ----------------------------------------------------------------------------------- */

struct fair_pool *fair_pool_create(const struct fair_pool_options *o)
{
    struct fair_pool *p = g_new0(struct fair_pool, 1);
    p->o = *o;
    pthread_mutex_init(&p->lock, NULL);
    pthread_cond_init(&p->called, NULL);
    pthread_cond_init(&p->gone, NULL);
    for (unsigned i = 0; i < FAIR_POOL_LANES; i++) {
        p->lanes[i].is = o->lanes[i];
        p->threads_max += o->lanes[i].threads;
        p->lanes[i].lines = g_hash_table_new_full(g_int64_hash, g_int64_equal, NULL, line_free);
        g_queue_init(&p->lanes[i].due);
    }
    return p;
}

int fair_pool_put(struct fair_pool *p, unsigned lane_number, uint64_t key, void *job)
{
    struct lane *lane = &p->lanes[lane_number];
    pthread_mutex_lock(&p->lock);
    struct line *l = line_of(lane, key);
    bool now = lane->jobs < lane->is.threads && l->running + l->jobs.length < lane->is.threads_each;
    bool taken = now || l->jobs.length < lane->is.queued_each;
    if (taken) {
        g_queue_push_tail(&l->jobs, job);
        lane->jobs++;
        line_changed(lane, l);
        /* Without a new thread one that runs takes it when it is done. */
        if (may_begin(lane) && !call_thread(p) && p->threads == 0) {
            (void)g_queue_pop_tail(&l->jobs);
            g_queue_remove(&lane->due, l);
            l->due = taken = false;
            lane->jobs--;
        }
    }
    line_changed(lane, l);
    pthread_mutex_unlock(&p->lock);
    return taken ? 0 : -ERR_BUSY;
}

void fair_pool_finish(struct fair_pool *p)
{
    pthread_mutex_lock(&p->lock);
    p->finishing = true;
    pthread_cond_broadcast(&p->called);
    while (p->threads > 0)
        (void)pthread_cond_wait(&p->gone, &p->lock);
    p->finishing = false;
    pthread_mutex_unlock(&p->lock);
}

void fair_pool_destroy(struct fair_pool *p)
{
    if (!p)
        return;
    ASSERT(p->threads == 0);
    for (unsigned i = 0; i < FAIR_POOL_LANES; i++) {
        g_hash_table_destroy(p->lanes[i].lines);
        g_queue_clear(&p->lanes[i].due);
    }
    pthread_cond_destroy(&p->called);
    pthread_cond_destroy(&p->gone);
    pthread_mutex_destroy(&p->lock);
    g_free(p);
}
