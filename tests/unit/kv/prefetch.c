/* SPDX-License-Identifier: Apache-2.0 */
/* Fetches on real reader threads, over a store in memory that has nothing cached. */
#include "cluster/kv/prefetch.h"

#include <pthread.h>
#include "cluster/kv/round.h"
#include "cluster/store/state/job_thread.h"
#include "tests/lib/store_mem.h"
#include "tests/lib/t.h"

#define THREADS 4
#define BODY    1000000 /* keys from this number on are those of bodies */

/* The memory store is not made for threads. */
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static pthread_cond_t changed = PTHREAD_COND_INITIALIZER;

static struct rig {
    struct store_mem_disk *disk;
    struct store *store;
    const struct store_ops *real;
    struct store_ops ops;
    struct store_maker maker;
    struct job_thread *pool;
    struct prefetcher prefetcher;
    struct round round;
    struct arena arena;
    pthread_t owner;
    unsigned owner_gets; /* that may wait */
    bool stuck;          /* gets wait after they have read */
    int fails;           /* gets give this */
    _Atomic unsigned thread_gets, thread_tries;
} rig;

static int locked_get(struct store *s, struct store_view *view, struct bytes key, struct arena *a,
                      struct bytes *ret)
{
    bool owner = pthread_equal(pthread_self(), rig.owner);
    pthread_mutex_lock(&lock);
    int err = rig.fails ? rig.fails : rig.real->get(s, view, key, a, ret);
    rig.owner_gets += owner;
    rig.thread_gets += !owner;
    while (rig.stuck && !owner)
        pthread_cond_wait(&changed, &lock);
    pthread_mutex_unlock(&lock);
    return err;
}

static int locked_try_get(struct store *s, struct store_view *view, struct bytes key,
                          struct arena *a, struct bytes *ret)
{
    bool owner = pthread_equal(pthread_self(), rig.owner);
    pthread_mutex_lock(&lock);
    int err = rig.real->try_get(s, view, key, a, ret);
    rig.thread_tries += !owner;
    while (rig.stuck && !owner)
        pthread_cond_wait(&changed, &lock);
    pthread_mutex_unlock(&lock);
    return err;
}

static void set_stuck(bool stuck)
{
    pthread_mutex_lock(&lock);
    rig.stuck = stuck;
    pthread_cond_broadcast(&changed);
    pthread_mutex_unlock(&lock);
}

static bool always(void *arg)
{
    return true;
}

static void no_wake(void *arg)
{
}

static void submit_read(struct store_maker *m, struct store_job *j, bool urgent)
{
    (urgent ? job_thread_submit_urgent : job_thread_submit)(rig.pool, j);
}

static void forget_read(struct store_maker *m, struct store_job *j)
{
    job_thread_forget(rig.pool, j);
}

static void rig_init(unsigned threads)
{
    rig = (struct rig){.disk = store_mem_disk_create(), .owner = pthread_self()};
    store_mem_disk_set_misses(rig.disk, always, NULL);
    T_OK(store_mem_open(rig.disk, "state", &rig.store));
    rig.real = rig.store->ops;
    rig.ops = *rig.real;
    rig.ops.get = locked_get;
    rig.ops.try_get = locked_try_get;
    rig.store->ops = &rig.ops;
    rig.maker = (struct store_maker){.submit_read = submit_read, .forget_read = forget_read};
    rig.pool = job_thread_create_pool(threads, no_wake, NULL);
    rig.prefetcher.stores = &rig.maker;
    round_init(&rig.round, rig.store);
}

static void rig_finish(void)
{
    round_finish(&rig.round);
    assert_int_equal(rig.prefetcher.n_running, 0);
    assert_int_equal(rig.prefetcher.bytes_kept, 0);
    job_thread_destroy(rig.pool);
    rig.store->ops = rig.real;
    rig.store->ops->close(rig.store);
    store_mem_disk_destroy(rig.disk);
    arena_finish(&rig.arena);
}

static struct bytes key_of(unsigned i)
{
    if (i >= BODY)
        return bytes_str(arena_printf(&rig.arena, "sh%c%012u", STORE_EDITABLE_TAG, i));
    return bytes_str(arena_printf(&rig.arena, "key %u", i));
}

static void write_row(unsigned i, struct bytes value)
{
    round_put(&rig.round, key_of(i), value);
    pthread_mutex_lock(&lock);
    int err = round_write(&rig.round);
    pthread_mutex_unlock(&lock);
    T_OK(err);
}

static void on_ready(struct prefetch *p)
{
    assert_int_equal(p->n_pending, 0);
}

static struct prefetch new_prefetch(void)
{
    return (struct prefetch){.by = &rig.prefetcher, .ready = on_ready};
}

static int try_get(struct prefetch *p, unsigned i, struct bytes *ret)
{
    round_try_begin(&rig.round, p);
    int err = round_get(&rig.round, key_of(i), &rig.arena, ret);
    round_try_end(&rig.round);
    return err;
}

/* Of the keys [from, to). */
static void start(struct prefetch *p, unsigned from, unsigned to, bool urgent)
{
    struct bytes value;
    for (unsigned i = from; i < to; i++)
        assert_int_equal(try_get(p, i, &value), STORE_MISS);
    prefetch_start(p, urgent);
}

static bool is_ready(const struct prefetch *p)
{
    job_thread_poll(rig.pool);
    return p->n_pending == 0;
}

static void check_value(struct prefetch *p, unsigned i, const char *want)
{
    struct bytes value;
    T_OK(try_get(p, i, &value));
    assert_true(bytes_eq(value, bytes_str(want)));
}

TEST(keys_are_fetched_at_the_same_time_and_not_read_again)
{
    rig_init(THREADS);
    struct prefetch p = new_prefetch();
    struct bytes value;
    write_row(0, bytes_str("there"));
    set_stuck(true);
    start(&p, 0, THREADS, false);
    T_EVENTUALLY(rig.thread_gets == THREADS);
    set_stuck(false);
    T_EVENTUALLY(is_ready(&p));
    check_value(&p, 0, "there");
    T_ERR(ERR_NOT_FOUND, try_get(&p, 1, &value));
    assert_int_equal(rig.owner_gets, 0);
    prefetch_clear(&p);
    rig_finish();
}

TEST(a_value_that_was_overwritten_while_it_was_fetched_is_not_used)
{
    rig_init(THREADS);
    struct prefetch p = new_prefetch();
    write_row(0, bytes_str("old"));
    set_stuck(true);
    start(&p, 0, 1, false);
    T_EVENTUALLY(rig.thread_gets == 1);
    write_row(0, bytes_str("new"));
    set_stuck(false);
    T_EVENTUALLY(is_ready(&p));
    check_value(&p, 0, "new");
    prefetch_clear(&p);
    rig_finish();
}

TEST(the_error_of_a_fetch_is_met_by_the_owner)
{
    rig_init(THREADS);
    struct prefetch p = new_prefetch();
    struct bytes value;
    rig.fails = -ERR_CORRUPT;
    start(&p, 0, 1, false);
    T_EVENTUALLY(is_ready(&p));
    T_ERR(ERR_CORRUPT, try_get(&p, 0, &value));
    prefetch_clear(&p);
    rig_finish();
}

TEST(fetches_that_are_let_go_hold_nobody_up_and_are_not_begun)
{
    rig_init(1);
    struct prefetch p = new_prefetch();
    set_stuck(true);
    start(&p, 0, 10, false);
    T_EVENTUALLY(rig.thread_gets == 1);
    prefetch_clear(&p);
    set_stuck(false);
    T_EVENTUALLY(is_ready(&p) && rig.prefetcher.n_running == 0);
    assert_int_equal(rig.thread_gets, 1);
    rig_finish();
}

static void on_urgent_ready(struct prefetch *p)
{
    assert_int_equal(rig.prefetcher.n_running, 9);
}

TEST(urgent_fetches_pass_those_that_wait)
{
    rig_init(1);
    struct prefetch p = new_prefetch(), urgent = {&rig.prefetcher, on_urgent_ready};
    set_stuck(true);
    start(&p, 0, 10, false);
    T_EVENTUALLY(rig.thread_gets == 1);
    start(&urgent, 10, 12, true);
    set_stuck(false);
    T_EVENTUALLY(is_ready(&p));
    prefetch_clear(&p);
    prefetch_clear(&urgent);
    rig_finish();
}

TEST(the_values_that_are_kept_are_bounded)
{
    const unsigned n = PREFETCH_BYTES_MAX / MIB(1) + 3;
    rig_init(THREADS);
    struct prefetch p = new_prefetch();
    struct bytes large = bytes_of(arena_zalloc(&rig.arena, MIB(1)), MIB(1)), value;
    for (unsigned i = 0; i < n; i++)
        write_row(i, large);
    start(&p, 0, n, false);
    T_EVENTUALLY(is_ready(&p));
    assert_int_equal(rig.prefetcher.bytes_kept, PREFETCH_BYTES_MAX);
    for (unsigned i = 0; i < n; i++)
        T_OK(try_get(&p, i, &value));
    assert_int_equal(rig.owner_gets, 3);
    prefetch_clear(&p);
    rig_finish();
}

TEST(a_store_can_be_closed_while_its_rows_are_fetched)
{
    for (unsigned i = 0; i < 50; i++) {
        rig_init(THREADS);
        struct prefetch p = new_prefetch(), gone = new_prefetch();
        start(&gone, 0, 20, false);
        start(&p, 20, 40, true);
        prefetch_clear(&gone);
        fetch_source_close(&rig.round.source);
        assert_int_equal(p.n_pending, 0);
        prefetch_clear(&p);
        rig_finish();
    }
}

/* Of three bodies. The job is stuck after it has tried the first. */
static void start_bulk_read(struct prefetch *p, bool cached)
{
    store_mem_disk_set_misses(rig.disk, cached ? NULL : always, NULL);
    for (unsigned i = BODY; i < BODY + 3; i++)
        write_row(i, bytes_str("old"));
    set_stuck(true);
    p->bulk = true;
    start(p, BODY, BODY + 3, false);
    p->bulk = false;
    T_EVENTUALLY(rig.thread_tries == 1);
}

/* Afterwards nothing is cached. */
static void finish_fetches(const struct prefetch *p)
{
    set_stuck(false);
    T_EVENTUALLY(is_ready(p));
    store_mem_disk_set_misses(rig.disk, always, NULL);
}

TEST(a_cached_bulk_read_is_one_job_and_no_cold_read)
{
    rig_init(THREADS);
    struct prefetch p = new_prefetch();
    start_bulk_read(&p, true);
    finish_fetches(&p);
    for (unsigned i = BODY; i < BODY + 3; i++)
        check_value(&p, i, "old");
    assert_int_equal(rig.prefetcher.n_bulk_started, 1);
    assert_int_equal(rig.prefetcher.n_started + rig.owner_gets, 0);
    prefetch_clear(&p);
    rig_finish();
}

TEST(a_body_that_is_written_during_a_bulk_read_is_fetched_again)
{
    rig_init(THREADS);
    struct prefetch p = new_prefetch();
    start_bulk_read(&p, true);
    write_row(BODY, bytes_str("new"));
    finish_fetches(&p);
    start(&p, BODY, BODY + 1, false);
    finish_fetches(&p);
    check_value(&p, BODY, "new");
    assert_int_equal(rig.owner_gets, 0);
    prefetch_clear(&p);
    rig_finish();
}

TEST(the_bodies_that_a_bulk_read_misses_are_fetched_at_the_same_time)
{
    rig_init(THREADS);
    struct prefetch p = new_prefetch();
    start_bulk_read(&p, false);
    finish_fetches(&p);
    set_stuck(true);
    start(&p, BODY, BODY + 3, false);
    T_EVENTUALLY(rig.thread_gets == 3);
    finish_fetches(&p);
    check_value(&p, BODY + 2, "old");
    prefetch_clear(&p);
    rig_finish();
}

TEST(a_store_can_be_closed_during_a_bulk_read_that_was_let_go)
{
    rig_init(THREADS);
    struct prefetch p = new_prefetch();
    start_bulk_read(&p, true);
    prefetch_clear(&p);
    set_stuck(false);
    rig_finish();
    assert_int_equal(rig.thread_tries, 1);
}

T_MAIN(T(keys_are_fetched_at_the_same_time_and_not_read_again),
       T(a_value_that_was_overwritten_while_it_was_fetched_is_not_used),
       T(the_error_of_a_fetch_is_met_by_the_owner),
       T(fetches_that_are_let_go_hold_nobody_up_and_are_not_begun),
       T(urgent_fetches_pass_those_that_wait), T(the_values_that_are_kept_are_bounded),
       T(a_store_can_be_closed_while_its_rows_are_fetched),
       T(a_cached_bulk_read_is_one_job_and_no_cold_read),
       T(a_body_that_is_written_during_a_bulk_read_is_fetched_again),
       T(the_bodies_that_a_bulk_read_misses_are_fetched_at_the_same_time),
       T(a_store_can_be_closed_during_a_bulk_read_that_was_let_go))
