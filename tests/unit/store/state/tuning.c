/* SPDX-License-Identifier: Apache-2.0 */
/* Settings by size: the rules, and that RocksDB follows them while a store is open. */
#include "tests/lib/t.h"

#include <stdio.h>
#include "cluster/store/state/rocks.h"
#include "tests/unit/store/state/disk_store.h"

#define TIB(n)      (GIB(1024) * (n))
#define DESCRIPTORS 524288

/* Of values of 64 KiB. */
static struct store_size of_blobs(uint64_t bytes)
{
    return (struct store_size){.tables = bytes / 6000, .blobs = bytes};
}

TEST(small_stores_all_have_the_settings_of_an_empty_one)
{
    const struct store_tuning empty = tuning_of_store(of_blobs(0)),
                              small = tuning_of_store(of_blobs(GIB(30)));
    assert_int_equal(small.flush_bytes, 0);
    assert_int_equal(small.memtable_bytes, empty.memtable_bytes);
    assert_int_equal(small.open_page_files, empty.open_page_files);
    assert_int_equal(tuning_of_process(of_blobs(GIB(90)), 0).cache_bytes, MIB(32));
    assert_int_equal(tuning_of_process(of_blobs(GIB(90)), 0).compaction_threads, 1);
    assert_int_equal(tuning_reserve(TIB(4), GIB(30)), 0);
}

TEST(no_setting_shrinks_as_a_store_grows_and_a_flush_fits_one_memtable_and_one_file)
{
    struct store_tuning last = {0};
    for (uint64_t bytes = MIB(1); bytes < TIB(1000); bytes += bytes / 4) {
        const struct store_tuning t = tuning_of_store(of_blobs(bytes));
        assert_true(t.flush_bytes >= last.flush_bytes && t.open_page_files >= last.open_page_files);
        assert_true(t.memtable_bytes >= last.memtable_bytes);
        assert_true(t.memtable_bytes > t.flush_bytes && t.blob_file_bytes > t.flush_bytes);
        last = t;
    }
    assert_true(last.flush_bytes > 0);
}

TEST(the_cache_holds_the_filters_and_indexes_however_little_data_there_is)
{
    for (uint64_t metadata = MIB(1); metadata <= MIB(512); metadata *= 2)
        assert_true(tuning_of_process(of_blobs(0), metadata).cache_bytes >= metadata + MIB(16));
}

TEST(cache_and_full_memtables_of_three_stores_stay_under_two_gigabytes)
{
    const struct store_size all = {.tables = TIB(10), .blobs = TIB(10)};
    const uint64_t memtables = (ROCKS_MEMTABLES_BEHIND + 1) * tuning_of_store(all).memtable_bytes;
    assert_true(tuning_of_process(all, GIB(10)).cache_bytes + 3 * memtables < 2000000000);
}

TEST(all_tables_of_ten_terabytes_stay_open_with_the_descriptors_of_the_systemd_unit)
{
    const unsigned tables = 11000, wanted = tuning_wanted_files(tables);
    assert_true(tuning_open_files(wanted, (struct file_demand){UINT64_C(3) * wanted, 3},
                                  DESCRIPTORS) > tables);
}

TEST(any_number_of_stores_leave_a_third_of_the_descriptors_to_others)
{
    const uint64_t descriptors = 20000;
    const unsigned wanted = tuning_wanted_files(11000);
    for (unsigned stores = 1; stores <= 128; stores++) {
        const struct file_demand all = {(uint64_t)stores * wanted, stores};
        assert_true((uint64_t)stores * tuning_open_files(wanted, all, descriptors) +
                        tuning_all_open_page_files(descriptors) <
                    descriptors / 3 * 2);
    }
}

TEST(a_small_store_keeps_its_files_open_beside_huge_ones)
{
    const unsigned small = tuning_wanted_files(200), huge = tuning_wanted_files(60000);
    const struct file_demand all = {UINT64_C(3) * huge + small, 4};
    assert_int_equal(tuning_open_files(small, all, DESCRIPTORS), small);
}

TEST(a_large_disk_that_the_stores_fill_keeps_one_percent_free)
{
    assert_int_equal(tuning_reserve(TIB(10), TIB(9)), TIB(10) / 100);
    assert_true(tuning_reserve(TIB(10), GIB(100)) <= GIB(2));
}

/* --- on RocksDB ------------------------------------------------------------------------------- */

static rocksdb_t *open_db(const char *dir)
{
    rocksdb_options_t *o = rocks_options();
    char *text = NULL;
    rocksdb_t *db = rocksdb_open(o, dir, &text);
    assert_null(text);
    rocksdb_options_destroy(o);
    return db;
}

static void put_mib(rocksdb_t *db, unsigned i)
{
    static const char value[MIB(1)];
    rocksdb_writeoptions_t *o = rocksdb_writeoptions_create();
    char key[16], *text = NULL;
    rocksdb_writeoptions_disable_WAL(o, 1);
    rocksdb_writeoptions_set_no_slowdown(o, 1); /* an error where the write would wait */
    rocksdb_put(db, o, key, (size_t)snprintf(key, sizeof(key), "%u", i), value, sizeof(value),
                &text);
    assert_null(text);
    rocksdb_writeoptions_destroy(o);
}

static void flush_db(rocksdb_t *db)
{
    rocksdb_flushoptions_t *o = rocksdb_flushoptions_create();
    char *text = NULL;
    rocksdb_flush(db, o, &text);
    assert_null(text);
    rocksdb_flushoptions_destroy(o);
}

TEST(a_store_that_has_grown_writes_larger_files_without_being_opened_again)
{
    rocksdb_t *db = open_db(t_path(t_tmpdir(), "store"));
    struct rocks_tuned tuned = {0};
    rocks_tune(db, of_blobs(TIB(1)), &tuned);
    put_mib(db, UINT_MAX);
    flush_db(db); /* A memtable keeps the size for which its filter was made. */
    for (unsigned i = 0; i < tuned.settings.flush_bytes / MIB(1); i++)
        put_mib(db, i);
    flush_db(db);
    assert_true(rocks_size(db).blobs >= MIB(64));
    assert_int_equal(rocks_number(db, "rocksdb.num-blob-files"), 2);
    rocks_untune(&tuned);
    rocksdb_close(db);
}

TEST(the_cache_has_the_size_that_is_set)
{
    store_rocks_set_cache(MIB(10));
    assert_int_equal(rocks_cache_bytes(), MIB(10));
    store_rocks_set_cache(0);
    assert_int_equal(rocks_cache_bytes(), MIB(32));
}

/* Without threads nothing is flushed, as on a disk that hangs. */
TEST(a_store_says_that_it_is_behind_a_whole_memtable_before_a_write_would_wait)
{
    rocksdb_t *db = open_db(t_path(t_tmpdir(), "store"));
    rocksdb_env_t *env = rocksdb_create_default_env();
    rocksdb_env_set_high_priority_background_threads(env, 0);
    rocksdb_env_set_background_threads(env, 0);
    unsigned i = 0;
    while (!rocks_is_behind(db))
        put_mib(db, i++);
    for (unsigned more = 0; more < 24; more++)
        put_mib(db, i++);
    rocksdb_env_set_high_priority_background_threads(env, 1);
    rocksdb_env_set_background_threads(env, 1);
    T_EVENTUALLY(!rocks_is_behind(db));
    rocksdb_close(db);
    rocksdb_env_destroy(env);
}

T_MAIN()
