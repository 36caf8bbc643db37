/* SPDX-License-Identifier: Apache-2.0 */
/* Room from deleted values on a disk that is nearly full. */
#include "tests/lib/t.h"

#include <stdio.h>
#include "cluster/base/codec.h"
#include "tests/unit/store/disk_store.h"

#define BLOB_BYTES 65536

static gint wakes; /* jobs and flushes that have ended */

static void count_wake(void *arg UNUSED)
{
    g_atomic_int_inc(&wakes);
}

/* With threads: without them nothing is collected. */
static struct store *open_with(struct store_maker **ret_maker, const char *dir)
{
    struct store *s = NULL;
    *ret_maker = store_rocks_maker_create();
    (*ret_maker)->wake = count_wake;
    T_OK((*ret_maker)->open(*ret_maker, dir, &s, NULL));
    return s;
}

static void flush_with(struct store_maker *m, struct store *s)
{
    int result = 1;
    gint before = g_atomic_int_get(&wakes);
    s->ops->flush(s, flush_done, &result);
    while (result == 1 || g_atomic_int_get(&wakes) == before) {
        g_thread_yield();
        m->poll(m);
    }
    T_OK(result);
}

static void collect(struct store_maker *m, struct store *s)
{
    gint before = g_atomic_int_get(&wakes);
    s->ops->collect(s, GIB(1));
    while (g_atomic_int_get(&wakes) == before)
        g_thread_yield();
    m->poll(m);
}

/* Values that do not get smaller when they are compressed. */
static void put_one(struct store *s, struct rng *rng, unsigned i, size_t size)
{
    static uint8_t value[BLOB_BYTES];
    char key[16];
    snprintf(key, sizeof(key), "%08u", i);
    for (size_t at = 0; at < size; at += 8)
        put_le64(value + at, rng_next(rng));
    const struct store_write w = {STORE_PUT, bytes_str(key), bytes_of(value, size)};
    T_OK(s->ops->write(s, &w, 1));
}

static void delete_from(struct store *s, unsigned from, unsigned to, unsigned step)
{
    for (unsigned i = from; i < to; i += step) {
        char key[16];
        snprintf(key, sizeof(key), "%08u", i);
        const struct store_write w = {STORE_DELETE, bytes_str(key), BYTES_NONE};
        T_OK(s->ops->write(s, &w, 1));
    }
}

/* Small values lie in tables: 48 MiB of them here. */
TEST(a_few_deleted_keys_cost_no_copy_of_all_small_values)
{
    enum { KEYS = 4096, SIZE = 12288 };
    struct store_maker *m;
    struct store *s = open_with(&m, t_path(t_tmpdir(), "store"));
    struct rng rng = t_rng();
    for (unsigned i = 0; i < KEYS; i++) {
        put_one(s, &rng, i * 1237 % KEYS, SIZE); /* each flush has some from everywhere */
        if (i % 1024 == 1023)
            flush_with(m, s);
    }
    delete_from(s, 0, 100, 1);
    flush_with(m, s);
    collect(m, s);
    delete_from(s, 2000, 2100, 1);
    flush_with(m, s);
    uint64_t before = bytes_written();
    collect(m, s);
    uint64_t n = bytes_written() - before;
    print_message("%llu MiB written for 100 deleted keys\n", (unsigned long long)n / MIB(1));
    assert_true(n < (uint64_t)KEYS * SIZE / 4 * 3);
    s->ops->close(s);
    store_maker_destroy(m);
}

/* While a view shows them they have to stay, and are not tried again each second. */
TEST(keys_that_had_to_stay_once_do_not_hold_back_later_ones)
{
    const char *dir = t_path(t_tmpdir(), "store");
    struct store_maker *m;
    struct store *s = open_with(&m, dir);
    struct rng rng = t_rng();
    for (unsigned i = 0; i < 500; i++)
        put_one(s, &rng, i, 20000);
    struct store_view *view = s->ops->view_open(s);
    flush_with(m, s);
    delete_from(s, 0, 500, 1);
    flush_with(m, s);
    collect(m, s);
    assert_true(blob_files_bytes(dir) > 0);
    put_one(s, &rng, 9999, 8);
    s->ops->view_close(s, view);
    T_EVENTUALLY(blob_files_bytes(dir) == 0);
    for (unsigned i = 0; i < 200; i++)
        put_one(s, &rng, i, 20000);
    flush_with(m, s);
    delete_from(s, 0, 200, 1);
    flush_with(m, s);
    collect(m, s);
    T_EVENTUALLY(blob_files_bytes(dir) == 0);
    s->ops->close(s);
    store_maker_destroy(m);
}

TEST(keys_deleted_before_a_restart_give_their_space_back)
{
    const char *dir = t_path(t_tmpdir(), "store");
    struct store_maker *m;
    struct store *s = open_store(dir);
    struct rng rng = t_rng();
    for (unsigned i = 0; i < 128; i++)
        put_one(s, &rng, i, BLOB_BYTES);
    T_OK(flush(s));
    delete_from(s, 0, 128, 1);
    T_OK(flush(s));
    s->ops->close(s);
    s = open_with(&m, dir);
    for (unsigned i = 0; i < 10; i++)
        collect(m, s);
    T_EVENTUALLY(blob_files_bytes(dir) == 0);
    s->ops->close(s);
    store_maker_destroy(m);
}

#define COPY_KEYS 1024

/* Half of 64 MiB lives; it is being copied when this returns. */
static struct store *begin_copy(struct store_maker **ret_maker, uint64_t *ret_before)
{
    struct store *s = open_with(ret_maker, t_path(t_tmpdir(), "store"));
    struct rng rng = t_rng();
    for (unsigned i = 0; i < COPY_KEYS; i++) {
        put_one(s, &rng, i, BLOB_BYTES);
        if (i % 256 == 255)
            flush_with(*ret_maker, s);
    }
    delete_from(s, 0, COPY_KEYS, 2);
    flush_with(*ret_maker, s);
    collect(*ret_maker, s); /* now what they had counts as garbage */
    *ret_before = bytes_written();
    s->ops->collect(s, GIB(1));
    while (bytes_written() - *ret_before < MIB(1))
        g_thread_yield();
    return s;
}

static bool is_copied(uint64_t before)
{
    return bytes_written() - before >= (uint64_t)COPY_KEYS / 2 * BLOB_BYTES;
}

static bool close_while_it_copies(void)
{
    struct store_maker *m;
    uint64_t before;
    struct store *s = begin_copy(&m, &before);
    s->ops->close(s);
    store_maker_destroy(m);
    return !is_copied(before);
}

/* Its caller may be a node's loop. The copy may be faster than this thread, but not each time. */
TEST(closing_waits_for_no_copy)
{
    unsigned tries = 0;
    while (!close_while_it_copies())
        assert_true(++tries < 5);
}

T_MAIN(T(keys_deleted_before_a_restart_give_their_space_back),
       T(a_few_deleted_keys_cost_no_copy_of_all_small_values),
       T(keys_that_had_to_stay_once_do_not_hold_back_later_ones), T(closing_waits_for_no_copy))
