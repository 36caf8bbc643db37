/* SPDX-License-Identifier: Apache-2.0 */
/* Garbage collection: what it frees, what that costs, and what it leaves alone. */
#include "tests/lib/t.h"

#include <stdio.h>
#include "cluster/base/codec.h"
#include "cluster/store/state/dir.h"
#include "tests/unit/store/state/disk_store.h"

#define BLOB_BYTES 65536
#define PER_FILE   64 /* blobs */
#define FILE_BYTES ((uint64_t)PER_FILE * BLOB_BYTES)

static void collect_urgently(struct store *s, uint64_t room)
{
    s->short_of_room = true;
    s->ops->collect(s, room);
    s->short_of_room = false;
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

/* A new store with so many blob files; file f has the keys from f * PER_FILE on. */
static struct store *with_files(const char **ret_dir, unsigned files)
{
    *ret_dir = t_path(t_tmpdir(), "store");
    struct store *s = open_store(*ret_dir);
    struct rng rng = t_rng();
    for (unsigned i = 0; i < files * PER_FILE; i++) {
        put_one(s, &rng, i, BLOB_BYTES);
        if ((i + 1) % PER_FILE == 0)
            T_OK(flush(s));
    }
    return s;
}

/* Half of each file is deleted. */
static struct store *half_deleted(const char **ret_dir, unsigned files)
{
    struct store *s = with_files(ret_dir, files);
    delete_from(s, 0, files * PER_FILE, 2);
    T_OK(flush(s));
    return s;
}

/* As the owner does, once a second. The bound allows for the headers of records. */
static bool shrinks_to(struct store *s, const char *dir, uint64_t room, uint64_t bytes)
{
    collect_urgently(s, room);
    return blob_files_bytes(dir) <= bytes + bytes / 100;
}

/* --- finding garbage -------------------------------------------------------------------------- */

TEST(keys_deleted_before_a_restart_give_their_space_back)
{
    const char *dir;
    struct store_maker *m;
    struct store *s = with_files(&dir, 2);
    delete_from(s, 0, 2 * PER_FILE, 1);
    T_OK(flush(s));
    s->ops->close(s);
    s = open_with(&m, dir);
    T_EVENTUALLY((m->poll(m), shrinks_to(s, dir, GIB(1), 0)));
    s->ops->close(s);
    store_maker_destroy(m);
}

/* RocksDB would wait for a fourth table. */
TEST(overwritten_values_give_their_space_back_without_further_writes)
{
    const char *dir;
    struct store *s = with_files(&dir, 1);
    struct rng rng = t_rng();
    for (unsigned i = 0; i < 2 * PER_FILE; i++)
        put_one(s, &rng, i, BLOB_BYTES);
    T_OK(flush(s));
    s->ops->close(s);
    s = open_store(dir);
    s->ops->collect(s, GIB(1));
    assert_true(blob_files_bytes(dir) < 2 * FILE_BYTES + FILE_BYTES / 2);
    s->ops->close(s);
}

/* The fourth table starts a compaction by RocksDB, which leaves the collector nothing to compact. */
TEST(garbage_counts_at_once_if_rocksdb_finds_it_during_a_pass)
{
    const char *dir;
    struct store *s = with_files(&dir, 3);
    delete_from(s, 0, 3 * PER_FILE, 8);
    delete_from(s, 10000, 30000, 1); /* so that it takes a while */
    T_OK(flush(s));
    s->ops->collect(s, GIB(1));
    assert_true(s->tables->usage.garbage >= 3 * FILE_BYTES / 8);
    s->ops->close(s);
}

/* Small values lie in tables: 48 MiB of them here. */
TEST(a_few_deleted_keys_cost_no_copy_of_all_small_values)
{
    enum { KEYS = 4096, SIZE = 12288 };
    struct store *s = open_store(t_path(t_tmpdir(), "store"));
    struct rng rng = t_rng();
    for (unsigned i = 0; i < KEYS; i++) {
        put_one(s, &rng, i * 1237 % KEYS, SIZE); /* each flush has some from everywhere */
        if (i % 1024 == 1023)
            T_OK(flush(s));
    }
    delete_from(s, 0, 100, 1);
    T_OK(flush(s));
    collect_urgently(s, GIB(1));
    delete_from(s, 2000, 2100, 1);
    T_OK(flush(s));
    uint64_t before = bytes_written();
    collect_urgently(s, GIB(1));
    uint64_t n = bytes_written() - before;
    print_message("%llu MiB written for 100 deleted keys\n", (unsigned long long)n / MIB(1));
    assert_true(n < (uint64_t)KEYS * SIZE / 4 * 3);
    s->ops->close(s);
}

/* While a view shows them they have to stay, and are not tried again each second. */
TEST(keys_that_had_to_stay_once_do_not_hold_back_later_ones)
{
    const char *dir = t_path(t_tmpdir(), "store");
    struct store *s = open_store(dir);
    struct rng rng = t_rng();
    for (unsigned i = 0; i < 500; i++)
        put_one(s, &rng, i, 20000);
    struct store_view *view = s->ops->view_open(s);
    T_OK(flush(s));
    delete_from(s, 0, 500, 1);
    T_OK(flush(s));
    collect_urgently(s, GIB(1));
    assert_true(blob_files_bytes(dir) > 0);
    uint64_t before = bytes_written();
    collect_urgently(s, GIB(1));
    assert_int_equal(bytes_written(), before);
    put_one(s, &rng, 9999, 8);
    s->ops->view_close(s, view);
    T_EVENTUALLY(blob_files_bytes(dir) == 0);
    for (unsigned i = 0; i < 200; i++)
        put_one(s, &rng, i, 20000);
    T_OK(flush(s));
    delete_from(s, 0, 200, 1);
    T_OK(flush(s));
    T_EVENTUALLY(shrinks_to(s, dir, GIB(1), 0));
    s->ops->close(s);
}

TEST(keys_that_a_view_kept_until_a_restart_give_their_space_back)
{
    const char *dir;
    struct store *s = with_files(&dir, 1);
    struct store_view *view = s->ops->view_open(s);
    delete_from(s, 0, PER_FILE, 1);
    T_OK(flush(s));
    collect_urgently(s, GIB(1));
    const char *crashed = t_path(t_tmpdir(), "crashed");
    T_OK(s->ops->checkpoint(s, crashed, NULL));
    s->ops->view_close(s, view);
    s->ops->close(s);
    s = open_store(crashed);
    assert_true(blob_files_bytes(crashed) > 0);
    T_EVENTUALLY(shrinks_to(s, crashed, GIB(1), 0));
    s->ops->close(s);
}

TEST(a_flush_is_asked_for_only_if_it_fits)
{
    const char *dir;
    struct store *s = with_files(&dir, 1);
    struct rng rng = t_rng();
    s->short_of_room = true;
    delete_from(s, 0, PER_FILE, 1);
    s->ops->collect(s, MIB(1));
    T_EVENTUALLY(s->ops->wants_flush(s));
    for (unsigned i = 0; i < MIB(1) / BLOB_BYTES; i++)
        put_one(s, &rng, i, BLOB_BYTES);
    assert_false(s->ops->wants_flush(s));
    s->ops->close(s);
}

TEST(on_a_full_disk_deletions_reserve_room_for_their_collection_for_a_while)
{
    const char *dir;
    struct store *s = with_files(&dir, 1);
    s->short_of_room = true;
    s->ops->collect(s, 2 * FILE_BYTES);
    delete_from(s, 0, PER_FILE, 1);
    assert_in_range(s->tables->usage.expected, FILE_BYTES, 2 * FILE_BYTES);
    T_EVENTUALLY((s->ops->collect(s, 2 * FILE_BYTES), s->tables->usage.expected == 0));
    s->ops->close(s);
}

/* --- moving blobs ----------------------------------------------------------------------------- */

TEST(young_files_with_much_garbage_go_and_old_ones_with_little_are_not_copied)
{
    const char *dir;
    struct store *s = with_files(&dir, 8);
    delete_from(s, 0, 4 * PER_FILE, 8);
    for (unsigned k = 0; k < 3; k++)
        delete_from(s, 4 * PER_FILE + k, 8 * PER_FILE, 4);
    delete_from(s, 10000, 11000, 1); /* worth a compaction */
    T_OK(flush(s));
    s->ops->collect(s, GIB(1));
    assert_true(s->tables->usage.freed > 0);
    assert_true(s->tables->usage.copied <= s->tables->usage.freed / 3);
    assert_true(s->tables->usage.garbage <= s->tables->usage.bytes / 5);
    T_EVENTUALLY(blob_files_bytes(dir) <= s->tables->usage.bytes);
    s->ops->close(s);
}

TEST(little_garbage_is_collected_only_when_the_disk_is_nearly_full)
{
    const char *dir;
    struct store *s = with_files(&dir, 4);
    delete_from(s, 0, 4 * PER_FILE, 8);
    delete_from(s, 10000, 11000, 1);
    T_OK(flush(s));
    s->ops->collect(s, GIB(1));
    assert_true(s->tables->usage.garbage >= 4 * FILE_BYTES / 8);
    assert_int_equal(s->tables->usage.copied, 0);
    T_EVENTUALLY(shrinks_to(s, dir, GIB(1), 4 * FILE_BYTES / 8 * 7));
    s->ops->close(s);
}

TEST(with_room_for_one_file_all_are_collected_one_after_another)
{
    const char *dir;
    struct store *s = half_deleted(&dir, 4);
    const uint64_t room = FILE_BYTES / 4 * 3;
    for (unsigned i = 1; i <= 4; i++) {
        collect_urgently(s, room);
        assert_int_equal(s->tables->usage.copied, i * FILE_BYTES / 2);
        /* Clients must not take the room for the next one. */
        assert_true(i < 4 ? s->tables->usage.claimed >= FILE_BYTES / 2
                          : s->tables->usage.claimed == 0);
    }
    T_EVENTUALLY(shrinks_to(s, dir, room, 2 * FILE_BYTES));
    s->ops->close(s);
}

TEST(without_room_for_any_file_nothing_is_copied_or_claimed)
{
    const char *dir;
    struct store *s = half_deleted(&dir, 2);
    collect_urgently(s, FILE_BYTES / 4);
    assert_true(s->tables->usage.garbage >= FILE_BYTES);
    assert_int_equal(s->tables->usage.copied, 0);
    assert_int_equal(s->tables->usage.claimed, 0);
    s->ops->close(s);
}

TEST(files_that_a_checkpoint_shares_are_not_copied_until_it_is_removed)
{
    const char *dir, *checkpoint = t_path(t_tmpdir(), "checkpoint");
    struct store *s = half_deleted(&dir, 2);
    T_OK(s->ops->checkpoint(s, checkpoint, NULL));
    collect_urgently(s, GIB(1));
    assert_int_equal(s->tables->usage.copied, 0);
    T_OK(dir_remove(checkpoint));
    T_EVENTUALLY(shrinks_to(s, dir, GIB(1), FILE_BYTES));
    s->ops->close(s);
}

TEST(a_file_that_a_view_needs_is_not_copied_until_it_is_closed)
{
    const char *dir;
    struct store *s = half_deleted(&dir, 1);
    struct store_view *view = s->ops->view_open(s);
    delete_from(s, 1, 2, 1);
    T_OK(flush(s));
    collect_urgently(s, GIB(1));
    assert_true(s->tables->usage.garbage >= FILE_BYTES / 2);
    assert_int_equal(s->tables->usage.copied, 0);
    s->ops->view_close(s, view);
    T_EVENTUALLY(shrinks_to(s, dir, GIB(1), FILE_BYTES / 2));
    s->ops->close(s);
}

/* A crash would need the old value. */
TEST(a_value_that_is_overwritten_only_in_memory_does_not_keep_its_file)
{
    const char *dir;
    struct store *s = half_deleted(&dir, 1);
    delete_from(s, 1, 2, 1);
    collect_urgently(s, GIB(1));
    assert_true(s->tables->usage.freed >= FILE_BYTES / 2);
    s->ops->close(s);
}

static const char *first_blob_file(const char *dir)
{
    for (unsigned i = 0;; i++) {
        char name[16];
        snprintf(name, sizeof(name), "%06u.blob", i);
        if (g_file_test(t_path(dir, name), G_FILE_TEST_EXISTS))
            return t_path(dir, name);
        assert_true(i < 100);
    }
}

/* Each second key is deleted, so key 1 is the first that is copied. */
TEST(a_damaged_value_is_not_copied_and_does_not_fail_the_store)
{
    const char *dir;
    struct store *s = half_deleted(&dir, 1);
    struct arena a CLEANUP(arena_finish) = {0};
    struct bytes value;
    FILE *f = fopen(first_blob_file(dir), "r+e");
    assert_non_null(f);
    assert_int_equal(fseek(f, BLOB_BYTES + BLOB_BYTES / 2, SEEK_SET), 0);
    fputs("damage", f);
    fclose(f);
    collect_urgently(s, GIB(1));
    assert_int_equal(s->ops->get(s, NULL, bytes_str("00000001"), &a, &value), STORE_DAMAGED);
    const struct store_write w = {STORE_DELETE, bytes_str("00000001"), BYTES_NONE};
    T_OK(s->ops->write(s, &w, 1));
    T_OK(flush(s));
    const char *damaged = first_blob_file(dir);
    T_EVENTUALLY((collect_urgently(s, GIB(1)), !g_file_test(damaged, G_FILE_TEST_EXISTS)));
    s->ops->close(s);
}

TEST(a_blob_file_with_a_damaged_footer_does_not_fail_the_store)
{
    const char *dir;
    struct store *s = half_deleted(&dir, 1);
    FILE *f = fopen(first_blob_file(dir), "r+e");
    assert_non_null(f);
    assert_int_equal(fseek(f, -20, SEEK_END), 0);
    fputs("damage", f);
    fclose(f);
    collect_urgently(s, GIB(1));
    T_OK(s->ops->write(s, &(struct store_write){STORE_DELETE, bytes_str("absent")}, 1));
    s->ops->close(s);
}

/* --- closing ---------------------------------------------------------------------------------- */

#define COPY_FILES 16

static bool close_while_it_copies(void)
{
    const char *dir;
    struct store_maker *m;
    struct store *s = half_deleted(&dir, COPY_FILES);
    s->ops->close(s);
    s = open_with(&m, dir);
    const uint64_t before = bytes_written();
    collect_urgently(s, GIB(1));
    while (bytes_written() - before < MIB(1))
        g_thread_yield();
    s->ops->close(s);
    store_maker_destroy(m);
    return bytes_written() - before < COPY_FILES * FILE_BYTES / 2;
}

/* Its caller may be a node's loop. The copy may be faster than this thread, but not each time. */
TEST(closing_waits_for_no_copy)
{
    unsigned tries = 0;
    while (!close_while_it_copies())
        assert_true(++tries < 5);
}

T_MAIN()
