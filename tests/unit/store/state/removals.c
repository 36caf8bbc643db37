/* SPDX-License-Identifier: Apache-2.0 */
/* Deletions of values that lie in tables: what they free, and how many bytes that writes. */
#include "tests/lib/t.h"

#include <stdio.h>
#include "cluster/base/codec.h"
#include "cluster/store/state/rocks.h"
#include "cluster/store/state/rocks_files.h"
#include "tests/unit/store/state/disk_store.h"

/* Like a small file, an item has one row of data and some tiny ones. All fit one memtable. */
#define ITEMS       2000
#define DATA_BYTES  12000
#define TINY_ROWS   7
#define STORE_BYTES ((uint64_t)ITEMS * DATA_BYTES)
#define QUEUE_KEYS  3000

static void write_row(struct store *s, unsigned op, unsigned item, unsigned row, struct bytes value)
{
    char key[32];
    snprintf(key, sizeof(key), "%08u/%08u", item, row);
    T_OK(s->ops->write(s, &(struct store_write){op, bytes_str(key), value}, 1));
}

static void settle(struct store *s)
{
    T_OK(flush(s));
    s->ops->collect(s, GIB(1));
}

static void settle_urgently(struct store *s)
{
    s->short_of_room = true;
    settle(s);
    s->short_of_room = false;
}

static void put_items(struct store *s, unsigned first, unsigned end)
{
    static uint8_t data[DATA_BYTES];
    struct rng rng = t_rng();
    for (unsigned item = first; item < end; item++) {
        for (size_t at = 0; at < DATA_BYTES; at += 8)
            put_le64(data + at, rng_next(&rng));
        for (unsigned row = 0; row <= TINY_ROWS; row++)
            write_row(s, STORE_PUT, item, row, bytes_of(data, row == 0 ? DATA_BYTES : 8));
    }
}

/* Its tables are in the last level. */
static struct store *with_items_in(const char *dir)
{
    struct store *s = open_store(dir);
    put_items(s, 0, ITEMS);
    for (unsigned row = 0; row < ROCKS_DELETES_FEW; row++)
        write_row(s, STORE_DELETE, ITEMS, row, BYTES_NONE);
    settle_urgently(s);
    return s;
}

static struct store *with_items(void)
{
    return with_items_in(t_path(t_tmpdir(), "store"));
}

static void remove_items(struct store *s, unsigned first, unsigned step)
{
    for (unsigned item = first; item < ITEMS; item += step)
        for (unsigned row = 0; row <= TINY_ROWS; row++)
            write_row(s, STORE_DELETE, item, row, BYTES_NONE);
}

static uint64_t stored(struct store *s)
{
    return s->tables->usage.bytes;
}

TEST(a_few_scattered_removals_rewrite_no_table_of_data)
{
    struct store *s = with_items();
    for (unsigned item = 0; item < ITEMS; item++)
        write_row(s, STORE_DELETE, item, TINY_ROWS, BYTES_NONE);
    remove_items(s, 0, 100);
    const uint64_t before = bytes_written();
    settle(s);
    assert_in_range(bytes_written() - before, 0, STORE_BYTES / 100);
    s->ops->close(s);
}

TEST(removing_all_bit_by_bit_writes_a_small_multiple_of_what_it_frees)
{
    enum { ROUNDS = 50 };
    struct store *s = with_items();
    const uint64_t before = bytes_written();
    for (unsigned round = 0; round < ROUNDS; round++) {
        remove_items(s, round, ROUNDS);
        settle(s);
    }
    assert_in_range(bytes_written() - before, 0, 5 * STORE_BYTES);
    assert_in_range(stored(s), 0, STORE_BYTES / 10);
    s->ops->close(s);
}

TEST(large_rows_among_many_tiny_ones_give_their_space_back)
{
    struct store *s = with_items();
    for (unsigned item = 0; item < ITEMS / 4 * 3; item++)
        write_row(s, STORE_DELETE, item, 0, BYTES_NONE);
    settle(s);
    assert_in_range(stored(s), 0, STORE_BYTES / 3);
    s->ops->close(s);
}

TEST(on_a_nearly_full_disk_a_few_removals_give_their_space_back)
{
    struct store *s = with_items();
    const uint64_t before = stored(s);
    remove_items(s, 0, 20);
    settle(s);
    assert_true(stored(s) >= before);
    settle_urgently(s);
    assert_in_range(stored(s), 0, before - STORE_BYTES / 25);
    s->ops->close(s);
}

static uint64_t stored_on_a_full_disk(struct store *s)
{
    s->short_of_room = true;
    s->ops->collect(s, MIB(12));
    return stored(s);
}

/* Each flush overlaps all `items`, and there is too little room to rewrite them. */
static void remove_in_four_flushes(struct store *s, unsigned first, unsigned items)
{
    for (unsigned i = 0; i < 4; i++) {
        for (unsigned item = first + i; item < items; item += 4)
            write_row(s, STORE_DELETE, item, 0, BYTES_NONE);
        write_row(s, STORE_PUT, 0, 1, BYTES_NONE);
        write_row(s, STORE_PUT, items, 1, BYTES_NONE);
        T_OK(flush(s));
        (void)stored_on_a_full_disk(s);
    }
}

TEST(four_flushes_on_a_full_disk_free_a_store_that_is_larger_than_the_room)
{
    struct store *s = with_items();
    remove_in_four_flushes(s, 0, ITEMS);
    T_EVENTUALLY(stored_on_a_full_disk(s) < STORE_BYTES / 10);
    s->ops->close(s);
}

TEST(four_flushes_on_a_full_disk_free_neighbouring_rows_of_a_large_store)
{
    enum { ALL = 4 * ITEMS, REMOVED = 200 };
    struct store *s = with_items();
    for (unsigned end = 2 * ITEMS; end <= ALL; end += ITEMS) {
        put_items(s, end - ITEMS, end);
        for (unsigned row = 0; row < ROCKS_DELETES_FEW; row++)
            write_row(s, STORE_DELETE, end, row, BYTES_NONE);
        settle_urgently(s);
    }
    const uint64_t before = stored(s);
    remove_in_four_flushes(s, ALL - REMOVED, ALL);
    T_EVENTUALLY(stored_on_a_full_disk(s) < before - REMOVED * DATA_BYTES / 2);
    s->ops->close(s);
}

TEST(small_flushes_do_not_rewrite_the_next_level)
{
    struct store *s = with_items();
    const uint64_t before = bytes_written();
    for (unsigned i = 0; i < 20; i++) {
        write_row(s, STORE_PUT, i, 1, BYTES_NONE);
        write_row(s, STORE_PUT, ITEMS - i, 1, BYTES_NONE);
        settle(s);
    }
    assert_in_range(bytes_written() - before, 0, STORE_BYTES / 100);
    s->ops->close(s);
}

static unsigned count_tables(const char *dir)
{
    g_autoptr(GDir) listing = g_dir_open(dir, 0, NULL);
    unsigned n = 0;
    for (const char *name; (name = g_dir_read_name(listing)) != NULL;)
        n += g_str_has_suffix(name, ".sst") ? 1 : 0;
    return n;
}

TEST(small_flushes_are_merged_before_the_next_call_of_collect)
{
    const char *dir = t_path(t_tmpdir(), "store");
    struct store *s = with_items_in(dir);
    struct store_maker *maker = NULL;
    s->ops->close(s);
    s = open_with(&maker, dir);
    s->ops->collect(s, GIB(1));
    const unsigned before = count_tables(dir);
    for (unsigned i = 0; i < 3; i++) {
        write_row(s, STORE_PUT, i, 1, BYTES_NONE);
        write_row(s, STORE_PUT, ITEMS - i, 1, BYTES_NONE);
        T_OK(s->tables->ops->flush_now(s->tables));
    }
    /* An empty flush asks again, in case the collector was resting. */
    T_EVENTUALLY(s->tables->ops->flush_now(s->tables) == 0 && count_tables(dir) == before + 1);
    s->ops->close(s);
    store_maker_destroy(maker);
}

/* -1: the row is absent. */
static int size_of(struct store *s, struct store_view *view, unsigned item)
{
    CLEANUP(arena_finish) struct arena a = {0};
    struct bytes value;
    char key[32];
    snprintf(key, sizeof(key), "%08u/%08u", item, 0);
    int err = s->ops->get(s, view, bytes_str(key), &a, &value);
    assert_true(err == 0 || err == -ERR_NOT_FOUND);
    return err < 0 ? -1 : (int)value.n;
}

TEST(merged_flushes_keep_deletions_the_newest_values_and_what_a_view_shows)
{
    static const char zeros[20];
    const char *dir = t_path(t_tmpdir(), "store");
    struct store *s = with_items_in(dir);
    struct store_view *view = NULL;
    for (unsigned i = 0; i <= sizeof(zeros); i++) {
        write_row(s, STORE_DELETE, i, 0, BYTES_NONE);
        write_row(s, STORE_PUT, ITEMS - 1, 0, bytes_of(zeros, i));
        settle(s);
        view = i == 5 ? s->ops->view_open(s) : view;
    }
    assert_int_equal(size_of(s, view, ITEMS - 1), 5);
    assert_int_equal(size_of(s, view, 5), -1);
    assert_int_equal(size_of(s, view, 6), DATA_BYTES);
    s->ops->view_close(s, view);
    s->ops->close(s);
    s = open_store(dir);
    assert_int_equal(size_of(s, NULL, ITEMS - 1), sizeof(zeros));
    for (unsigned i = 0; i <= sizeof(zeros); i++)
        assert_int_equal(size_of(s, NULL, i), -1);
    s->ops->close(s);
}

/* Returns how many deleted keys that passes. */
static uint64_t list_queue(struct store *s)
{
    struct bytes key, value;
    const uint64_t before = rocks_deleted_keys_passed();
    struct store_iter *it =
        s->ops->iter_open(s, NULL, bytes_str("00000001/1"), bytes_str("00000002"));
    assert_false(s->ops->iter_next(it, &key, &value));
    T_OK(s->ops->iter_close(it));
    return rocks_deleted_keys_passed() - before;
}

TEST(deleted_keys_that_free_little_go_once_scans_keep_passing_them)
{
    struct store *s = with_items();
    for (unsigned i = 0; i < QUEUE_KEYS; i++)
        write_row(s, STORE_DELETE, 1, 10000000 + i, BYTES_NONE);
    write_row(s, STORE_PUT, ITEMS, 0, BYTES_NONE); /* so that the table overlaps all others */
    settle(s);
    assert_int_equal(list_queue(s), QUEUE_KEYS);
    for (unsigned i = 0; i < 10; i++) {
        (void)list_queue(s);
        s->ops->collect(s, GIB(1));
    }
    assert_int_equal(list_queue(s), 0);
    s->ops->close(s);
}

TEST(the_estimated_size_follows_small_and_large_changes)
{
    struct store *s = with_items();
    const uint64_t full = s->ops->approximate_bytes(s);
    assert_in_range(full, STORE_BYTES, STORE_BYTES / 10 * 11);
    write_row(s, STORE_PUT, ITEMS, 0, BYTES_NONE);
    settle(s);
    assert_in_range(s->ops->approximate_bytes(s), full, full + KIB(64));
    remove_items(s, 0, 2);
    settle(s);
    assert_in_range(s->ops->approximate_bytes(s), full / 10 * 4, full / 10 * 6);
    s->ops->close(s);
}

T_MAIN()
