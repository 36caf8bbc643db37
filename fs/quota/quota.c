/* SPDX-License-Identifier: Apache-2.0 */
/* The state of this layer, and its two threads. */
#include "fs/quota/quota_impl.h"

#define VALID_NS UINT64_C(1000000000)

struct quota_state *quota_create(void)
{
    struct quota_state *q = g_new0(struct quota_state, 1);
    pthread_mutex_init(&q->lock, NULL);
    q->refresher.work = accounts_refresh_wanted;
    q->walker.work = walker_run;
    pthread_cond_init(&q->refresher.wake, NULL);
    pthread_cond_init(&q->walker.wake, NULL);
    q->accounts = accounts_create();
    q->valid_ns = VALID_NS;
    q->walks = true;
    return q;
}

void quota_destroy(struct quota_state *q)
{
    if (!q)
        return;
    g_hash_table_destroy(q->accounts);
    pthread_cond_destroy(&q->refresher.wake);
    pthread_cond_destroy(&q->walker.wake);
    pthread_mutex_destroy(&q->lock);
    g_free(q);
}

static void *thread_main(void *arg)
{
    struct quota_thread *t = arg;
    struct quota_state *q = t->v->quota;
    volume_thread_cancel(&t->thread.cancel);
    pthread_mutex_lock(&q->lock);
    while (!q->stopping) {
        if (!t->woken) {
            pthread_cond_wait(&t->wake, &q->lock);
            continue;
        }
        t->woken = false;
        pthread_mutex_unlock(&q->lock);
        t->work(t->v);
        pthread_mutex_lock(&q->lock);
    }
    pthread_mutex_unlock(&q->lock);
    return NULL;
}

/* If the thread cannot be started, the next call tries again. */
void quota_thread_wake(struct volume *v, struct quota_thread *t)
{
    t->woken = true;
    pthread_cond_signal(&t->wake);
    if (t->thread.started || v->quota->stopping)
        return;
    t->v = v;
    (void)!core_thread_start(&t->thread, thread_main, t);
}

void quota_wake_walker(struct volume *v)
{
    pthread_mutex_lock(&v->quota->lock);
    if (v->quota->walks)
        quota_thread_wake(v, &v->quota->walker);
    pthread_mutex_unlock(&v->quota->lock);
}

void quota_stop(struct volume *v)
{
    struct quota_state *q = v->quota;
    pthread_mutex_lock(&q->lock);
    q->stopping = true;
    pthread_cond_signal(&q->refresher.wake);
    pthread_cond_signal(&q->walker.wake);
    pthread_mutex_unlock(&q->lock);
    core_thread_stop(&q->refresher.thread);
    core_thread_stop(&q->walker.thread);
}
