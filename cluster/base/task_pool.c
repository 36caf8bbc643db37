/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/base/task_pool.h"

#include <glib.h>
#include "cluster/base/thread.h"

struct task_pool {
    task_fn *run;
    void *ctx;
    unsigned threads_max;

    pthread_mutex_t lock; /* guards what follows */
    pthread_cond_t idle;  /* the last thread has ended */
    GHashTable *queued;   /* a set of uint64_t, which it owns */
    GQueue order;         /* the same, oldest first */
    unsigned threads;
    bool is_stopped;
};

static void *work(void *pool)
{
    struct task_pool *p = pool;

    pthread_mutex_lock(&p->lock);
    while (!p->is_stopped && p->order.length > 0) {
        const uint64_t key = *(const uint64_t *)g_queue_pop_head(&p->order);
        g_hash_table_remove(p->queued, &key);
        pthread_mutex_unlock(&p->lock);
        p->run(p->ctx, key);
        pthread_mutex_lock(&p->lock);
    }
    if (--p->threads == 0)
        pthread_cond_broadcast(&p->idle);
    pthread_mutex_unlock(&p->lock);
    return NULL;
}

void task_pool_push(struct task_pool *p, uint64_t key)
{
    pthread_mutex_lock(&p->lock);
    const bool is_new = !p->is_stopped && !g_hash_table_contains(p->queued, &key);
    if (is_new) {
        uint64_t *copy = g_memdup2(&key, sizeof(key));
        g_hash_table_add(p->queued, copy);
        g_queue_push_tail(&p->order, copy);
    }
    const bool needs_thread = is_new ? p->threads < p->threads_max : p->threads == 0;
    if (needs_thread && !p->is_stopped && thread_start_masked(NULL, work, p) == 0)
        p->threads++;
    pthread_mutex_unlock(&p->lock);
}

struct task_pool *task_pool_create(unsigned threads_max, task_fn *run, void *ctx)
{
    struct task_pool *p = g_new(struct task_pool, 1);

    *p = (struct task_pool){.run = run,
                            .ctx = ctx,
                            .threads_max = threads_max,
                            .lock = PTHREAD_MUTEX_INITIALIZER,
                            .idle = PTHREAD_COND_INITIALIZER,
                            .queued =
                                g_hash_table_new_full(g_int64_hash, g_int64_equal, g_free, NULL)};
    return p;
}

void task_pool_stop(struct task_pool *p)
{
    pthread_mutex_lock(&p->lock);
    p->is_stopped = true;
    while (p->threads > 0)
        pthread_cond_wait(&p->idle, &p->lock);
    pthread_mutex_unlock(&p->lock);
}

void task_pool_destroy(struct task_pool *p)
{
    if (!p)
        return;
    task_pool_stop(p);
    g_queue_clear(&p->order);
    g_hash_table_unref(p->queued);
    pthread_cond_destroy(&p->idle);
    pthread_mutex_destroy(&p->lock);
    g_free(p);
}
