/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/store/state/job_thread.h"

#include <pthread.h>
#include "cluster/base/thread.h"

struct job_thread {
    job_thread_wake_fn *wake; /* NULL: no thread */
    void *wake_arg;
    pthread_t *threads;
    unsigned n_threads, threads_max;

    pthread_mutex_t lock;    /* guards what follows */
    pthread_cond_t changed;  /* for the threads: there is work, or it is time to end */
    pthread_cond_t finished; /* for the others: a job has ended */
    GQueue waiting, ended;   /* struct store_job * */
    unsigned n_urgent;       /* the first so many of `waiting` */
    GQueue now;              /* worked on */
    bool stop;
};

/* Returns with the lock held. NULL: it is time to end. */
static struct store_job *next_job(struct job_thread *w)
{
    pthread_mutex_lock(&w->lock);
    while (!w->waiting.head && !w->stop)
        pthread_cond_wait(&w->changed, &w->lock);
    struct store_job *j = g_queue_pop_head(&w->waiting);
    if (j)
        g_queue_push_tail(&w->now, j);
    if (w->n_urgent > 0)
        w->n_urgent--;
    return j;
}

static void *work(void *arg)
{
    struct job_thread *w = arg;
    struct store_job *j;
    while ((j = next_job(w)) != NULL) {
        pthread_mutex_unlock(&w->lock);
        j->work(j);
        pthread_mutex_lock(&w->lock);
        g_queue_remove(&w->now, j);
        g_queue_push_tail(&w->ended, j);
        pthread_cond_broadcast(&w->finished);
        pthread_mutex_unlock(&w->lock);
        w->wake(w->wake_arg);
    }
    pthread_mutex_unlock(&w->lock);
    return NULL;
}

struct job_thread *job_thread_create(job_thread_wake_fn *wake, void *wake_arg)
{
    return job_thread_create_pool(1, wake, wake_arg);
}

struct job_thread *job_thread_create_pool(unsigned threads, job_thread_wake_fn *wake,
                                          void *wake_arg)
{
    struct job_thread *w = g_new0(struct job_thread, 1);
    w->threads = g_new(pthread_t, threads);
    w->threads_max = threads;
    w->wake = wake;
    w->wake_arg = wake_arg;
    g_queue_init(&w->waiting);
    g_queue_init(&w->ended);
    pthread_mutex_init(&w->lock, NULL);
    pthread_cond_init(&w->changed, NULL);
    pthread_cond_init(&w->finished, NULL);
    return w;
}

void job_thread_destroy(struct job_thread *w)
{
    if (!w)
        return;
    pthread_mutex_lock(&w->lock);
    ASSERT(!w->waiting.head && !w->now.head && !w->ended.head);
    w->stop = true;
    pthread_cond_broadcast(&w->changed);
    pthread_mutex_unlock(&w->lock);
    for (unsigned i = 0; i < w->n_threads; i++)
        pthread_join(w->threads[i], NULL);
    g_free(w->threads);
    pthread_cond_destroy(&w->changed);
    pthread_cond_destroy(&w->finished);
    pthread_mutex_destroy(&w->lock);
    g_free(w);
}

/* Signals are the loop's: the thread takes none. */
static void make_thread(struct job_thread *w)
{
    int err = thread_start_masked(&w->threads[w->n_threads], work, w);
    w->n_threads += err == 0;
    ASSERT(w->n_threads > 0); /* as for memory: nothing sensible can go on without */
}

static void submit(struct job_thread *w, struct store_job *j, bool urgent)
{
    j->given_up = false;
    if (!w->wake) {
        j->work(j);
        g_queue_push_tail(&w->ended, j);
        return;
    }
    pthread_mutex_lock(&w->lock);
    if (urgent)
        g_queue_push_nth(&w->waiting, j, (gint)w->n_urgent++);
    else
        g_queue_push_tail(&w->waiting, j);
    if (w->n_threads < MIN(w->waiting.length + w->now.length, w->threads_max))
        make_thread(w);
    pthread_mutex_unlock(&w->lock);
    pthread_cond_signal(&w->changed); /* only now, or the thread would wake up to wait for the lock */
}

void job_thread_submit(struct job_thread *w, struct store_job *j)
{
    submit(w, j, false);
}

void job_thread_submit_urgent(struct job_thread *w, struct store_job *j)
{
    submit(w, j, true);
}

static struct store_job *take_ended(struct job_thread *w)
{
    pthread_mutex_lock(&w->lock);
    struct store_job *j = g_queue_pop_head(&w->ended);
    pthread_mutex_unlock(&w->lock);
    return j;
}

void job_thread_poll(struct job_thread *w)
{
    struct store_job *j;
    while ((j = take_ended(w)) != NULL)
        j->done(j);
}

void job_thread_drain(struct job_thread *w)
{
    pthread_mutex_lock(&w->lock);
    GQueue left = w->waiting;
    g_queue_init(&w->waiting);
    w->n_urgent = 0;
    while (w->now.head)
        pthread_cond_wait(&w->finished, &w->lock);
    pthread_mutex_unlock(&w->lock);
    job_thread_poll(w);
    struct store_job *j;
    while ((j = g_queue_pop_head(&left)) != NULL) {
        j->given_up = true;
        j->done(j);
    }
}

void job_thread_forget(struct job_thread *w, struct store_job *j)
{
    pthread_mutex_lock(&w->lock);
    while (g_queue_find(&w->now, j))
        pthread_cond_wait(&w->finished, &w->lock);
    if ((unsigned)g_queue_index(&w->waiting, j) < w->n_urgent) /* -1 if it is not there */
        w->n_urgent--;
    g_queue_remove(&w->waiting, j);
    g_queue_remove(&w->ended, j);
    pthread_mutex_unlock(&w->lock);
}
