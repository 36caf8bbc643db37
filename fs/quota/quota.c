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
    volume_thread_cancel(&t->cancel);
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
    if (t->started || v->quota->stopping || client_cancel_init(&t->cancel))
        return;
    t->v = v;
    t->started = pthread_create(&t->id, NULL, thread_main, t) == 0;
    if (!t->started)
        client_cancel_finish(&t->cancel);
}

void quota_wake_walker(struct volume *v)
{
    pthread_mutex_lock(&v->quota->lock);
    if (v->quota->walks)
        quota_thread_wake(v, &v->quota->walker);
    pthread_mutex_unlock(&v->quota->lock);
}

static void thread_stop(struct quota_thread *t)
{
    if (!t->started)
        return;
    client_cancel_fire(&t->cancel);
    pthread_join(t->id, NULL);
    client_cancel_finish(&t->cancel);
}

void quota_stop(struct volume *v)
{
    struct quota_state *q = v->quota;
    pthread_mutex_lock(&q->lock);
    q->stopping = true;
    pthread_cond_signal(&q->refresher.wake);
    pthread_cond_signal(&q->walker.wake);
    pthread_mutex_unlock(&q->lock);
    thread_stop(&q->refresher);
    thread_stop(&q->walker);
}
