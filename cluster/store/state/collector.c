/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/store/state/collector.h"

#include <pthread.h>
#include <stdatomic.h>
#include <time.h>
#include "cluster/base/thread.h"

#define NS_PER_S UINT64_C(1000000000)
/* Passes that find nothing to do take at most one part in so many of a processor, unless the disk is
 * nearly full. */
#define IDLE_PART 100

struct collector {
    collector_pass_fn *pass;
    void *arg;
    bool paced;
    uint64_t step_began_ns; /* if paced */
    _Atomic bool urgent, stop;
    uint64_t not_before_ns; /* under the lock */
};

/* The thread lives as long as the process, like those of RocksDB. */
static struct {
    pthread_mutex_t lock;
    pthread_cond_t changed;
    bool started;
    GQueue waiting; /* struct collector * */
    struct collector *running;
    _Atomic uint64_t room_given, room;
} shared = {.lock = PTHREAD_MUTEX_INITIALIZER, .changed = PTHREAD_COND_INITIALIZER};

/* --- steps ------------------------------------------------------------------------------------ */

bool collector_is_stopped(const struct collector *c)
{
    return c->stop;
}

bool collector_is_urgent(const struct collector *c)
{
    return c->urgent;
}

uint64_t collector_room_given(void)
{
    return shared.room_given;
}

uint64_t collector_room(void)
{
    return shared.room;
}

/* Until the owner looks at the disk again. What a pass frees is not added: an iterator may keep the
 * old files for a while. */
void collector_take_room(uint64_t bytes)
{
    uint64_t room = shared.room;
    while (!atomic_compare_exchange_weak(&shared.room, &room, room - MIN(room, bytes)))
        continue;
}

void collector_pause(struct collector *c, uint64_t ns)
{
    const uint64_t end = clock_mono_ns() + ns;
    pthread_mutex_lock(&shared.lock);
    while (!c->stop && cond_wait_until(&shared.changed, &shared.lock, end))
        continue;
    pthread_mutex_unlock(&shared.lock);
    c->step_began_ns = clock_mono_ns();
}

void collector_end_step(struct collector *c, bool hurry)
{
    if (c->paced)
        collector_pause(c, c->urgent || hurry ? 0 : clock_mono_ns() - c->step_began_ns);
}

/* --- the thread ------------------------------------------------------------------------------- */

static uint64_t thread_time_ns(void)
{
    struct timespec t;
    clock_gettime(CLOCK_THREAD_CPUTIME_ID, &t);
    return (uint64_t)t.tv_sec * NS_PER_S + (uint64_t)t.tv_nsec;
}

/* Called with the lock, which it drops meanwhile. */
static void take_turn(struct collector *c)
{
    shared.running = c;
    pthread_mutex_unlock(&shared.lock);
    const uint64_t before = thread_time_ns();
    c->paced = true;
    c->step_began_ns = clock_mono_ns();
    bool again = c->pass(c->arg);
    const uint64_t rest = MIN(IDLE_PART * (thread_time_ns() - before), 10 * NS_PER_S);
    pthread_mutex_lock(&shared.lock);
    shared.running = NULL;
    c->not_before_ns = again ? 0 : clock_mono_ns() + rest;
    if (again && !c->stop)
        g_queue_push_tail(&shared.waiting, c);
    pthread_cond_broadcast(&shared.changed);
}

static NORETURN void *work(void *arg UNUSED)
{
    pthread_mutex_lock(&shared.lock);
    for (;;) {
        struct collector *c = g_queue_pop_head(&shared.waiting);
        if (c)
            take_turn(c);
        else
            pthread_cond_wait(&shared.changed, &shared.lock);
    }
}

/* Signals are for the node's loop. */
static void start_thread(void)
{
    int err = thread_start_masked(NULL, work, NULL);
    ASSERT(err == 0); /* as for memory */
    shared.started = true;
}

/* Queues the collector, unless it is queued or running. The caller holds shared.lock. */
static void enqueue(struct collector *c)
{
    if (!shared.started)
        start_thread();
    if (shared.running == c || g_queue_find(&shared.waiting, c))
        return;
    g_queue_push_tail(&shared.waiting, c);
    pthread_cond_broadcast(&shared.changed);
}

void collector_run(struct collector *c, uint64_t room, bool urgent, bool background)
{
    shared.room_given = room;
    shared.room = room;
    c->urgent = urgent;
    if (!background) {
        c->paced = false;
        while (c->pass(c->arg))
            continue;
        return;
    }
    collector_ask(c);
}

void collector_ask(struct collector *c)
{
    pthread_mutex_lock(&shared.lock);
    if (c->urgent || clock_mono_ns() >= c->not_before_ns)
        enqueue(c);
    pthread_mutex_unlock(&shared.lock);
}

void collector_wake(struct collector *c)
{
    pthread_mutex_lock(&shared.lock);
    enqueue(c);
    pthread_mutex_unlock(&shared.lock);
}

/* --- life ------------------------------------------------------------------------------------- */

struct collector *store_collector_create(collector_pass_fn *pass, void *arg)
{
    struct collector *c = g_new0(struct collector, 1);
    c->pass = pass;
    c->arg = arg;
    return c;
}

void collector_stop(struct collector *c)
{
    c->stop = true;
    pthread_mutex_lock(&shared.lock);
    g_queue_remove(&shared.waiting, c);
    pthread_cond_broadcast(&shared.changed);
    pthread_mutex_unlock(&shared.lock);
}

void store_collector_destroy(struct collector *c)
{
    if (!c)
        return;
    collector_stop(c);
    pthread_mutex_lock(&shared.lock);
    while (shared.running == c)
        pthread_cond_wait(&shared.changed, &shared.lock);
    pthread_mutex_unlock(&shared.lock);
    g_free(c);
}
