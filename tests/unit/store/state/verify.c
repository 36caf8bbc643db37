/* SPDX-License-Identifier: Apache-2.0 */
/* Verifying the table files of a store that is open. */
#include "tests/lib/t.h"

#include <fcntl.h>
#include <stdio.h>
#include <unistd.h>
#include "tests/unit/store/state/disk_store.h"

#define TABLES 3 /* too few for a compaction */
#define ROWS   200

static struct store *with_tables(const char *dir)
{
    struct store *s = open_store(dir);
    for (unsigned i = 0; i < TABLES * ROWS; i++) {
        char key[16];
        snprintf(key, sizeof(key), "%08u", i);
        T_OK(s->ops->write(s, &(struct store_write){STORE_PUT, bytes_str(key), bytes_str(key)}, 1));
        if (i % ROWS == ROWS - 1)
            T_OK(flush(s));
    }
    return s;
}

/* One table a call. */
static int verify_all(struct store *s, unsigned *ret_calls, uint64_t *ret_bytes)
{
    struct arena CLEANUP(arena_finish) a = {0};
    struct bytes at = BYTES_NONE;
    *ret_bytes = *ret_calls = 0;
    do {
        uint64_t bytes;
        int err = s->ops->verify_tables(s, at, 1, &a, &at, &bytes);
        if (err < 0)
            return err;
        *ret_bytes += bytes;
        ++*ret_calls;
    } while (at.n > 0);
    return 0;
}

/* Flips a bit of each table's first byte if `flip` is set. Returns their size. */
static uint64_t each_table(const char *dir, bool flip)
{
    g_autoptr(GDir) d = g_dir_open(dir, 0, NULL);
    uint64_t sum = 0;
    for (const char *name; (name = g_dir_read_name(d)) != NULL;) {
        uint8_t byte;
        if (!g_str_has_suffix(name, ".sst"))
            continue;
        int fd = open(t_path(dir, name), O_RDWR);
        if (fd < 0)
            continue; /* a compaction has replaced it */
        assert_int_equal(pread(fd, &byte, 1, 0), 1);
        byte ^= flip;
        assert_int_equal(pwrite(fd, &byte, 1, 0), 1);
        sum += (uint64_t)lseek(fd, 0, SEEK_END);
        close(fd);
    }
    return sum;
}

TEST(each_table_is_verified_once_in_bounded_steps)
{
    const char *dir = t_tmpdir();
    struct store *s = with_tables(dir);
    unsigned calls;
    uint64_t bytes;
    T_OK(verify_all(s, &calls, &bytes));
    assert_int_equal(calls, TABLES);
    assert_int_equal(bytes, each_table(dir, false));
    s->ops->close(s);
}

TEST(damage_is_found_though_the_cache_still_has_the_good_block)
{
    struct arena CLEANUP(arena_finish) a = {0};
    const char *dir = t_tmpdir();
    struct store *s = with_tables(dir);
    struct bytes value;
    unsigned calls;
    uint64_t bytes;
    T_OK(s->ops->get(s, NULL, bytes_str("00000000"), &a, &value));
    (void)each_table(dir, true);
    T_OK(s->ops->get(s, NULL, bytes_str("00000000"), &a, &value));
    assert_int_equal(verify_all(s, &calls, &bytes), -ERR_CORRUPT);
    assert_int_equal(calls, 0);
    s->ops->close(s);
}

static void verify_next(struct store *s, struct arena *a, struct bytes *at, int expected)
{
    uint64_t bytes;
    assert_int_equal(s->ops->verify_tables(s, *at, 1, a, at, &bytes), expected);
}

/* Its keys lie behind all others. */
static void add_table(struct store *s, unsigned op, unsigned rows)
{
    for (unsigned i = 0; i < rows; i++) {
        char key[16];
        snprintf(key, sizeof(key), "z%08u", i);
        T_OK(s->ops->write(s, &(struct store_write){op, bytes_str(key), BYTES_NONE}, 1));
    }
    T_OK(flush(s));
}

TEST(a_pass_lists_the_tables_only_at_its_beginning)
{
    CLEANUP(arena_finish) struct arena a = {0};
    struct store *s = open_store(t_tmpdir());
    struct bytes at = BYTES_NONE;
    unsigned calls;
    uint64_t bytes;
    for (const char *key = "ab"; *key; key++) {
        T_OK(s->ops->write(s, &(struct store_write){STORE_PUT, bytes_of(key, 1), BYTES_NONE}, 1));
        T_OK(flush(s));
    }
    verify_next(s, &a, &at, 0);
    add_table(s, STORE_PUT, 1);
    verify_next(s, &a, &at, 0);
    assert_int_equal(at.n, 0);
    T_OK(verify_all(s, &calls, &bytes));
    assert_int_equal(calls, 3);
    s->ops->close(s);
}

TEST(a_table_that_a_compaction_replaces_during_a_pass_is_no_error)
{
    CLEANUP(arena_finish) struct arena a = {0};
    const char *dir = t_tmpdir();
    struct store *s = with_tables(dir);
    struct bytes at = BYTES_NONE;
    verify_next(s, &a, &at, 0);
    add_table(s, STORE_DELETE, ROWS);
    s->short_of_room = true;
    T_EVENTUALLY((s->ops->collect(s, GIB(1)), each_table(dir, false) == s->tables->usage.bytes));
    while (at.n > 0)
        verify_next(s, &a, &at, 0);
    s->ops->close(s);
}

TEST(a_table_that_is_lost_during_a_pass_is_an_error)
{
    CLEANUP(arena_finish) struct arena a = {0};
    const char *dir = t_tmpdir();
    struct store *s = with_tables(dir);
    struct bytes at = BYTES_NONE;
    verify_next(s, &a, &at, 0);
    g_autoptr(GDir) d = g_dir_open(dir, 0, NULL);
    for (const char *name; (name = g_dir_read_name(d)) != NULL;)
        if (g_str_has_suffix(name, ".sst"))
            assert_int_equal(unlink(t_path(dir, name)), 0);
    verify_next(s, &a, &at, -ERR_CORRUPT);
    s->ops->close(s);
}

T_MAIN()
