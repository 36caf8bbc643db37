/* SPDX-License-Identifier: Apache-2.0 */
/* Reads of RocksDB that do not wait for the disk. */
#include "tests/lib/t.h"

#include <fcntl.h>
#include <pthread.h>
#include <stdio.h>
#include <sys/uio.h>
#include <unistd.h>
#include "cluster/store/state/rocks.h"
#include "cluster/store/state/rocks_iter.h"
#include "tests/unit/store/state/disk_store.h"

#define KEYS 40

static struct bytes key_of(char text[8], unsigned i)
{
    return bytes_of(text, (size_t)snprintf(text, 8, "%03u", i));
}

/* Every other one lies in a blob file. */
static size_t length_of(unsigned i)
{
    return i % 2 ? ROCKS_BLOB_MIN + i : 1 + i;
}

/* Each blob has a file of its own; no blob file is open yet. */
static struct store *filled(const char *dir)
{
    static uint8_t value[ROCKS_BLOB_MIN + KEYS];
    struct store *s = open_store(dir);
    char text[8];
    for (unsigned i = 0; i < KEYS; i++) {
        memset(value, (int)i, sizeof(value));
        const struct store_write w = {STORE_PUT, key_of(text, i), bytes_of(value, length_of(i))};
        T_OK(s->ops->write(s, &w, 1));
        if (i % 2)
            T_OK(flush(s));
    }
    s->ops->close(s);
    return open_store(dir);
}

/* 0 and the right value, or an error. */
static int read_key(struct store *s, unsigned i, bool wait)
{
    struct arena CLEANUP(arena_finish) a = {0};
    struct bytes value;
    char text[8];
    int err = (wait ? s->ops->get : s->ops->try_get)(s, NULL, key_of(text, i), &a, &value);
    if (err == 0 && (value.n != length_of(i) || value.p[value.n - 1] != i))
        return -ERR_INVALID;
    return err;
}

/* The number of rows, or an error. */
static int try_scan(struct store *s)
{
    struct store_iter *it = s->ops->try_open(s, NULL, BYTES_NONE, BYTES_NONE, false);
    struct bytes key, value;
    int n = 0;
    for (; s->ops->iter_next(it, &key, &value); n++)
        assert_int_equal(value.n, length_of((unsigned)n));
    int err = s->ops->iter_close(it);
    return err < 0 ? err : n;
}

static bool has_nowait(const char *dir)
{
    char byte;
    int fd = open(t_path(dir, "FORMAT"), O_RDONLY);
    ssize_t got = preadv2(fd, &(struct iovec){&byte, 1}, 1, 0, RWF_NOWAIT);
    close(fd);
    return got == 1;
}

TEST(a_try_misses_a_value_whose_file_is_not_open_and_harms_no_later_read)
{
    struct store *s = filled(t_path(t_tmpdir(), "store"));
    assert_int_equal(read_key(s, 1, false), STORE_MISS);
    assert_int_equal(try_scan(s), STORE_MISS);
    T_OK(read_key(s, 1, true));
    s->ops->close(s);
}

TEST(a_try_finds_what_the_page_cache_has)
{
    const char *dir = t_path(t_tmpdir(), "store");
    struct store *s = filled(dir);
    if (!has_nowait(dir)) {
        s->ops->close(s);
        skip();
    }
    for (unsigned i = 0; i < KEYS; i++)
        T_OK(read_key(s, i, true));
    T_EVENTUALLY(read_key(s, 1, false) == 0); /* a compaction may be opening its table */
    T_EVENTUALLY(try_scan(s) == KEYS);
    T_EVENTUALLY(read_key(s, KEYS, false) == -ERR_NOT_FOUND);
    s->ops->close(s);
}

TEST(a_try_finds_what_was_just_written)
{
    struct store *s = filled(t_path(t_tmpdir(), "store"));
    const uint8_t zero = 0;
    const struct store_write w = {STORE_PUT, bytes_str("000"), bytes_of(&zero, 1)};
    T_OK(s->ops->write(s, &w, 1));
    T_OK(read_key(s, 0, false));
    s->ops->close(s);
}

static void *read_all(void *arg)
{
    for (unsigned i = 0; i < KEYS; i++)
        if (read_key(arg, i, true) < 0)
            return arg;
    return NULL;
}

/* Then it keeps to RocksDB's block cache, where a miss can look like an empty value. */
TEST(a_try_gives_the_right_value_or_none_while_another_thread_opens_files)
{
    const char *dir = t_path(t_tmpdir(), "store");
    struct store *s = filled(dir);
    for (unsigned round = 0; round < 20; round++) {
        pthread_t thread;
        void *failed;
        T_OK(pthread_create(&thread, NULL, read_all, s));
        for (unsigned i = 0; pthread_tryjoin_np(thread, &failed) != 0; i++) {
            int err = read_key(s, KEYS - 1 - i % KEYS, false);
            assert_true(err == 0 || err == STORE_MISS);
        }
        assert_null(failed);
        s->ops->close(s);
        s = open_store(dir);
    }
    s->ops->close(s);
}

/* A store in memory with so many runs of deleted keys, each followed by a key that exists. */
static struct store *with_deleted_keys(unsigned runs, unsigned length)
{
    struct store *s = open_store(t_path(t_tmpdir(), "store"));
    char text[16];
    for (unsigned i = 1; i <= runs * (length + 1); i++) {
        const struct bytes key = bytes_of(text, (size_t)snprintf(text, sizeof(text), "%08u", i));
        const struct store_write w = {i % (length + 1) ? STORE_DELETE : STORE_PUT, key, key};
        T_OK(s->ops->write(s, &w, 1));
    }
    return s;
}

/* The number of rows, or an error. Closes the iterator. */
static int count_rows(struct store *s, struct store_iter *it)
{
    struct bytes key, value;
    int n = 0;
    while (s->ops->iter_next(it, &key, &value))
        n++;
    int err = s->ops->iter_close(it);
    return err < 0 ? err : n;
}

static void check_scans(unsigned runs, unsigned length, int tried)
{
    struct store *s = with_deleted_keys(runs, length);
    for (int names = 0; names <= 1; names++)
        assert_int_equal(count_rows(s, s->ops->try_open(s, NULL, BYTES_NONE, BYTES_NONE, names)),
                         tried);
    assert_int_equal(count_rows(s, s->ops->iter_open(s, NULL, BYTES_NONE, BYTES_NONE)), runs);
    s->ops->close(s);
}

TEST(a_try_passes_a_few_deleted_keys)
{
    check_scans(5, ROCKS_TRY_DELETED_MAX / 10, 5);
}

TEST(a_try_misses_in_a_long_run_of_deleted_keys)
{
    check_scans(1, 2 * ROCKS_TRY_DELETED_MAX, STORE_MISS);
}

TEST(a_try_misses_after_many_short_runs_of_deleted_keys)
{
    check_scans(20, ROCKS_TRY_DELETED_MAX / 10, STORE_MISS);
}

T_MAIN()
