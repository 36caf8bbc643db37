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
    unsigned owner_gets, owner_scans; /* that may wait */
    _Atomic unsigned thread_scans;
    bool stuck; /* gets wait after they have read */
    int fails;  /* gets give this */
    _Atomic unsigned thread_gets, thread_tries;
    unsigned closed_views;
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

/* The memory store's iterator shows the state of this moment. */
static struct store_iter *locked_iter_open(struct store *s, struct store_view *view,
                                           struct bytes lo, struct bytes hi)
{
    bool owner = pthread_equal(pthread_self(), rig.owner);
    pthread_mutex_lock(&lock);
    struct store_iter *it = rig.real->iter_open(s, view, lo, hi);
    if (owner)
        rig.owner_scans++;
    else
        rig.thread_scans++;
    while (rig.stuck && !owner)
        pthread_cond_wait(&changed, &lock);
    pthread_mutex_unlock(&lock);
    return it;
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
    rig.ops.iter_open = locked_iter_open;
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

/* --- ranges ----------------------------------------------------------------------------------- */

static void delete_row(unsigned i)
{
    round_delete(&rig.round, key_of(i));
    pthread_mutex_lock(&lock);
    int err = round_write(&rig.round);
    pthread_mutex_unlock(&lock);
    T_OK(err);
}

/* The values of the first rows of the store, one behind the other. NULL: it has missed. */
static const char *try_scan(struct prefetch *p, unsigned rows, bool may_wait)
{
    const char *values = "";
    struct bytes key, value;
    round_try_begin(&rig.round, p);
    assert_true(!may_wait || round_try_may_wait(&rig.round));
    struct round_iter *it = round_iter_open(&rig.round, bytes_str("a"), bytes_str("z"));
    for (unsigned i = 0; i < rows && round_iter_next(it, &key, &value); i++)
        values = arena_printf(&rig.arena, "%s%.*s", values, (int)value.n, value.p);
    int err = round_iter_close(it);
    round_try_end(&rig.round);
    assert_true(err == 0 || err == STORE_MISS);
    return err == 0 ? values : NULL;
}

/* A scan misses, its forecast names so many rows, and the fetch is stuck with the present state. */
static void start_scan(struct prefetch *p, unsigned rows)
{
    const struct fetch_range range = {
        .lo = bytes_str("a"), .hi = bytes_str("z"), .rows = rows, .bytes = SIZE_MAX};
    set_stuck(true);
    assert_null(try_scan(p, rows, false));
    assert_int_equal(prefetch_range(p, &rig.round.source, &range), STORE_MISS);
    prefetch_start(p, false);
    T_EVENTUALLY(rig.thread_scans == 1);
}

TEST(a_range_is_fetched_once_and_not_scanned_again)
{
    rig_init(THREADS);
    struct prefetch p = new_prefetch();
    write_row(1, bytes_str("a"));
    write_row(2, bytes_str("b"));
    start_scan(&p, 10);
    finish_fetches(&p);
    assert_string_equal(try_scan(&p, 10, false), "ab");
    assert_int_equal(rig.prefetcher.n_started, 1);
    assert_int_equal(rig.owner_scans, 0);
    prefetch_clear(&p);
    rig_finish();
}

TEST(fetched_rows_follow_the_writes_during_and_after_their_fetch)
{
    rig_init(THREADS);
    struct prefetch p = new_prefetch();
    write_row(1, bytes_str("a"));
    write_row(3, bytes_str("c"));
    write_row(5, bytes_str("e"));
    start_scan(&p, 10);
    delete_row(1);
    write_row(2, bytes_str("b"));
    write_row(3, bytes_str("C"));
    finish_fetches(&p);
    assert_string_equal(try_scan(&p, 10, false), "bCe");
    delete_row(2);
    write_row(6, bytes_str("f"));
    assert_string_equal(try_scan(&p, 10, false), "Cef");
    prefetch_clear(&p);
    rig_finish();
}

TEST(a_scan_that_gets_behind_the_fetched_rows_has_more_fetched)
{
    rig_init(THREADS);
    struct prefetch p = new_prefetch();
    write_row(1, bytes_str("a"));
    write_row(2, bytes_str("b"));
    write_row(3, bytes_str("c"));
    start_scan(&p, 2);
    delete_row(1);
    write_row(4, bytes_str("d"));
    finish_fetches(&p);
    assert_null(try_scan(&p, 2, false));
    prefetch_start(&p, false);
    finish_fetches(&p);
    assert_string_equal(try_scan(&p, 2, false), "bc");
    prefetch_clear(&p);
    rig_finish();
}

TEST(fetched_rows_end_before_a_body_that_was_written)
{
    rig_init(THREADS);
    struct prefetch p = new_prefetch();
    write_row(1, bytes_str("row "));
    write_row(BODY, bytes_str("old"));
    start_scan(&p, 10);
    write_row(BODY, bytes_str("new"));
    finish_fetches(&p);
    assert_string_equal(try_scan(&p, 1, false), "row ");
    assert_null(try_scan(&p, 10, false));
    assert_string_equal(try_scan(&p, 10, true), "row new");
    prefetch_clear(&p);
    rig_finish();
}

/* --- views ------------------------------------------------------------------------------------ */

static void counted_view_close(struct store *s, struct store_view *view)
{
    rig.closed_views++;
    rig.real->view_close(s, view);
}

/* Two fetches of a view are stuck, and its owner closes it. */
static void close_view_in_use(struct prefetch *p)
{
    struct store_view *view = rig.ops.view_open(rig.store);
    struct bytes value;
    rig.ops.view_close = counted_view_close;
    set_stuck(true);
    for (unsigned i = 0; i < 2; i++)
        assert_int_equal(
            prefetch_get(p, &rig.round.source, view, key_of(i), NULL, true, &rig.arena, &value),
            STORE_MISS);
    prefetch_start(p, false);
    T_EVENTUALLY(rig.thread_gets == 2);
    fetch_source_close_view(&rig.round.source, view);
}

TEST(a_view_is_closed_after_its_fetches_without_waiting_for_them)
{
    rig_init(THREADS);
    struct prefetch p = new_prefetch();
    close_view_in_use(&p);
    assert_int_equal(rig.closed_views, 0);
    finish_fetches(&p);
    assert_int_equal(rig.closed_views, 1);
    prefetch_clear(&p);
    rig_finish();
}

TEST(a_view_that_waits_for_its_fetches_is_closed_before_the_store)
{
    rig_init(THREADS);
    struct prefetch p = new_prefetch();
    close_view_in_use(&p);
    prefetch_clear(&p);
    set_stuck(false);
    fetch_source_close(&rig.round.source);
    assert_int_equal(rig.closed_views, 1);
    rig_finish();
}

T_MAIN()
