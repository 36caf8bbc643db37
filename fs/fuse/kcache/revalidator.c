/* SPDX-License-Identifier: Apache-2.0 */
/*
 * revalidator.c - a thread that drops the pages of open files within a second of another mount's change,
 * for readers that never ask for attributes: sendfile(2), splice(2) and mappings.
 *
 * An invalidation makes the kernel discard the replies with attributes that are in flight, and only such a
 * reply can give it a smaller size. So a stale file gets one round in which a read(2) may refresh it. A file
 * that another mount has ever shortened is left to those replies as long as its attributes are requested.
 *
 * The thread sleeps while no file is open for reading. Each invalidation has a thread of its own, since it
 * waits for pages that are being read, perhaps from an unreachable group.
 */
#include "cluster/base/thread.h"
#include "fs/fuse/kcache/kcache_impl.h"

/* A change is found in one round and invalidated in the third at the latest. */
#define ROUND_NS    UINT64_C(200000000)
#define THREADS_MAX 32
static_assert(ROUND_NS > KERNEL_DELAY_NS, "a reply of the previous round was applied");

/* --- invalidations ---------------------------------------------------------------------------- */

struct invalidation {
    struct kcache *k;
    fs_ino ino;
};

static void clear_invalidating(struct kcache *k, fs_ino ino)
{
    struct bucket *b = bucket_lock(k, ino);
    struct open_pages *o = entry_find_open(b, ino);

    if (o)
        o->invalidating = false;
    pthread_cond_broadcast(&b->changed);
    bucket_unlock(b);
}

static void end_invalidation(struct invalidation *job)
{
    struct revalidator *r = &job->k->revalidator;

    clear_invalidating(job->k, job->ino);
    g_free(job);
    pthread_mutex_lock(&r->lock);
    r->invalidations--;
    pthread_cond_broadcast(&r->changed);
    pthread_mutex_unlock(&r->lock);
}

static void *invalidation_main(void *arg)
{
    struct invalidation *job = arg;

    invalidate_stale_pages(job->k, job->ino);
    end_invalidation(job);
    return NULL;
}

/* With the lock held. False: it is time for the next round. */
static bool wait_within_round(struct revalidator *r)
{
    return cond_wait_until(&r->changed, &r->lock, r->next_ns);
}

static void start_invalidation(struct kcache *k, fs_ino ino)
{
    struct revalidator *r = &k->revalidator;
    pthread_t thread;

    pthread_mutex_lock(&r->lock);
    while (r->invalidations == THREADS_MAX && wait_within_round(r))
        ;
    bool starts = r->invalidations < THREADS_MAX && !r->stopping;
    r->invalidations += starts;
    pthread_mutex_unlock(&r->lock);
    if (!starts) {
        clear_invalidating(k, ino);
        return;
    }
    struct invalidation *job = g_new(struct invalidation, 1);
    *job = (struct invalidation){.k = k, .ino = ino};
    if (pthread_create(&thread, NULL, invalidation_main, job) == 0)
        (void)pthread_detach(thread);
    else
        end_invalidation(job);
}

/* --- rounds ----------------------------------------------------------------------------------- */

static void check_file(void *ctx, fs_ino ino)
{
    struct kcache *k = ctx;
    struct bucket *b = bucket_lock(k, ino);
    struct open_pages *o = entry_find_open(b, ino);
    bool starts = false;

    if (o) {
        bool stale = pages_are_stale(o) && !o->invalidating;
        starts = stale && o->was_stale && !(o->attr_requested && o->ever_shrunk);
        o->was_stale = stale && !starts;
        o->attr_requested = false;
        o->invalidating |= starts;
    }
    bucket_unlock(b);
    if (starts)
        start_invalidation(k, ino);
}

void revalidator_round(struct kcache *k)
{
    struct revalidator *r = &k->revalidator;
    size_t n = 0;

    pthread_mutex_lock(&r->lock);
    g_autofree fs_ino *inos = g_new(fs_ino, r->watched.length);
    for (const GList *l = r->watched.head; l; l = l->next)
        inos[n++] = ((const struct inode_entry *)l->data)->ino;
    pthread_mutex_unlock(&r->lock);
    volume_revalidate(k->volume, inos, n, check_file, k);
}

/* False: the thread shall stop. */
static bool await_round(struct revalidator *r)
{
    pthread_mutex_lock(&r->lock);
    r->sleeping = g_queue_is_empty(&r->watched);
    while (r->sleeping && !r->stopping) {
        pthread_cond_wait(&r->changed, &r->lock);
        r->next_ns = clock_mono_ns() + ROUND_NS;
    }
    while (!r->stopping && wait_within_round(r))
        ;
    r->next_ns = clock_mono_ns() + ROUND_NS;
    bool runs = !r->stopping;
    pthread_mutex_unlock(&r->lock);
    return runs;
}

static void *revalidator_main(void *arg)
{
    struct kcache *k = arg;

    while (await_round(&k->revalidator))
        revalidator_round(k);
    return NULL;
}

void revalidator_watch(struct revalidator *r, struct inode_entry *e)
{
    if (e->open->link.data)
        return;
    e->open->link.data = e;
    pthread_mutex_lock(&r->lock);
    g_queue_push_tail_link(&r->watched, &e->open->link);
    if (r->sleeping)
        pthread_cond_broadcast(&r->changed);
    r->sleeping = false;
    pthread_mutex_unlock(&r->lock);
}

void revalidator_unwatch(struct revalidator *r, struct inode_entry *e)
{
    if (!e->open->link.data)
        return;
    pthread_mutex_lock(&r->lock);
    g_queue_unlink(&r->watched, &e->open->link);
    pthread_mutex_unlock(&r->lock);
    e->open->link.data = NULL;
}

int revalidator_start(struct kcache *k)
{
    int err = thread_start_masked(&k->revalidator.thread, revalidator_main, k);
    k->revalidator.started = err == 0;
    return err;
}

void revalidator_stop(struct kcache *k)
{
    struct revalidator *r = &k->revalidator;

    if (!r->started)
        return;
    r->started = false;
    pthread_mutex_lock(&r->lock);
    r->stopping = true;
    pthread_cond_broadcast(&r->changed);
    pthread_mutex_unlock(&r->lock);
    (void)pthread_join(r->thread, NULL);
    pthread_mutex_lock(&r->lock);
    while (r->invalidations)
        pthread_cond_wait(&r->changed, &r->lock);
    pthread_mutex_unlock(&r->lock);
}
