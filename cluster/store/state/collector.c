/* SPDX-License-Identifier: Apache-2.0 */
/* The collector's thread: whose turn it is, pauses, and the end of a pass when its store closes. */
#include "cluster/store/state/collector_pass.h"

#include <pthread.h>
#include <stdatomic.h>
#include <time.h>
#include "cluster/base/thread.h"

#define NS_PER_S      UINT64_C(1000000000)
#define CONFLICT_NS   (NS_PER_S / 20)
#define CONFLICTS_MAX 200 /* in a row; then the pass ends, and other stores get their turn */
/* With more than one part in so many of garbage the collector is falling behind: no pauses. */
#define HURRY_PART 4
/* Passes that find nothing to do take at most one part in so many of a processor. */
#define IDLE_PART 100

struct collector {
    struct pass pass;
    struct rocks_tuned tuned;
    bool paced;
    unsigned conflicts;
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

bool pass_stopped(const struct pass *p)
{
    return container_of((struct pass *)p, struct collector, pass)->stop;
}

uint64_t pass_room_given(void)
{
    return shared.room_given;
}

uint64_t pass_room(void)
{
    return shared.room;
}

/* Until the owner looks at the disk again. What a pass frees is not added: an iterator may keep the
 * old files for a while. */
static void take_room(uint64_t bytes)
{
    uint64_t room = shared.room;
    while (!atomic_compare_exchange_weak(&shared.room, &room, room - MIN(room, bytes)))
        continue;
}

static void pause_for(struct collector *c, uint64_t ns)
{
    const uint64_t end = clock_mono_ns() + ns;
    pthread_mutex_lock(&shared.lock);
    while (!c->stop && cond_wait_until(&shared.changed, &shared.lock, end))
        continue;
    pthread_mutex_unlock(&shared.lock);
}

static void measure(struct pass *p)
{
    p->size = rocks_size(p->db);
    p->garbage = rocks_number(p->db, "rocksdb.live-blob-file-garbage-size");
    p->usage->bytes = p->size.tables + p->size.blobs;
    p->usage->garbage = p->garbage;
}

/* A pause as long as the step leaves half of the disk's time to clients. */
enum rocks_outcome pass_compact(struct pass *p, const struct compaction *plan,
                                struct rocks_mover *mover)
{
    struct collector *c = container_of(p, struct collector, pass);
    const uint64_t began = clock_mono_ns();
    enum rocks_outcome outcome = table_list_compact(&p->tables, p->db, plan, mover);
    take_room(mover ? mover->copied : 0);
    c->conflicts = outcome == ROCKS_CONFLICT ? c->conflicts + 1 : 0;
    if (outcome == ROCKS_CONFLICT)
        pause_for(c, CONFLICT_NS);
    else if (c->paced && !c->urgent && p->garbage <= p->size.blobs / HURRY_PART)
        pause_for(c, clock_mono_ns() - began);
    table_list_load(&p->tables, p->db);
    return c->stop || c->conflicts > CONFLICTS_MAX ? ROCKS_FAILED : outcome;
}

static void tune(struct collector *c)
{
    measure(&c->pass);
    rocks_tune(c->pass.db, c->pass.size, &c->tuned);
    c->pass.usage->flush_bytes = c->tuned.settings.flush_bytes;
}

static bool run_pass(struct collector *c, bool paced)
{
    struct pass *p = &c->pass;
    c->paced = paced;
    c->conflicts = 0;
    p->urgent = c->urgent;
    tune(c);
    table_list_load(&p->tables, p->db);
    bool found = find_garbage(p);
    if (found)
        measure(p);
    bool moved = !c->stop && move_blobs(p);
    if (moved)
        measure(p);
    table_list_finish(&p->tables);
    return found || moved;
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
    bool again = run_pass(c, true);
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

void collector_run(struct collector *c, uint64_t room, bool urgent, bool background)
{
    shared.room_given = room;
    shared.room = room;
    c->urgent = urgent;
    if (!background) {
        while (run_pass(c, false))
            continue;
        return;
    }
    pthread_mutex_lock(&shared.lock);
    if (!shared.started)
        start_thread();
    if (shared.running != c && clock_mono_ns() >= c->not_before_ns &&
        !g_queue_find(&shared.waiting, c)) {
        g_queue_push_tail(&shared.waiting, c);
        pthread_cond_broadcast(&shared.changed);
    }
    pthread_mutex_unlock(&shared.lock);
}

/* --- life ------------------------------------------------------------------------------------- */

struct collector *collector_create(rocksdb_t *db, const char *dir, struct store_usage *usage)
{
    struct collector *c = g_new0(struct collector, 1);
    c->pass = (struct pass){
        .db = db,
        .dir = g_strdup(dir),
        .usage = usage,
        .counts = g_hash_table_new_full(NULL, NULL, NULL, g_free),
        .postponed = g_hash_table_new(NULL, NULL),
    };
    tune(c);
    return c;
}

void collector_destroy(struct collector *c)
{
    if (!c)
        return;
    c->stop = true;
    rocksdb_cancel_all_background_work(c->pass.db, false);
    pthread_mutex_lock(&shared.lock);
    g_queue_remove(&shared.waiting, c);
    pthread_cond_broadcast(&shared.changed);
    while (shared.running == c)
        pthread_cond_wait(&shared.changed, &shared.lock);
    pthread_mutex_unlock(&shared.lock);
    rocks_untune(&c->tuned);
    g_hash_table_destroy(c->pass.counts);
    g_hash_table_destroy(c->pass.postponed);
    g_free(c->pass.dir);
    g_free(c);
}
