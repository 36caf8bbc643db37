/* SPDX-License-Identifier: Apache-2.0 */
/* What a get costs in a large store, on the real disk. */
#include "tests/lib/t.h"

#include <stdio.h>
#include <sys/resource.h>
#include "cluster/store/state/rocks.h"
#include "cluster/store/state/rocks_nowait.h"
#include "tests/unit/store/state/disk_store.h"

#define KEYS  500000 /* as many as one table may have of values in blob files */
#define BATCH 1000
#define GETS  100

static struct bytes key_of(char text[12], unsigned i)
{
    return bytes_of(text, (size_t)snprintf(text, 12, "%08u", i));
}

static void write_batch(struct store *s, unsigned op, unsigned from)
{
    static char text[BATCH][12];
    static struct store_write w[BATCH];
    for (unsigned i = 0; i < BATCH; i++)
        w[i] = (struct store_write){op, key_of(text[i], from + i), BYTES_NONE};
    T_OK(s->ops->write(s, w, BATCH));
}

static void get(struct store *s, unsigned i)
{
    struct arena a = {0};
    struct bytes value;
    char text[12];
    T_OK(s->ops->get(s, NULL, key_of(text, i), &a, &value));
    arena_finish(&a);
}

TEST(a_get_does_not_read_its_tables_filter_again)
{
    const char *dir = t_path(t_tmpdir(), "store");
    struct store *s = open_store(dir);
    for (unsigned i = 0; i < KEYS; i += BATCH)
        write_batch(s, STORE_PUT, i);
    /* On a full disk so many are worth a compaction, which makes tables of the lowest level. */
    s->short_of_room = true;
    for (unsigned i = 0; i <= ROCKS_DELETES_MANY; i += BATCH)
        write_batch(s, STORE_DELETE, i);
    T_OK(flush(s));
    s->ops->collect(s, GIB(1));
    s->ops->close(s);
    s = open_store(dir);
    get(s, KEYS / 2);
    uint64_t before = bytes_read();
    for (unsigned i = 0; i < GETS; i++)
        get(s, KEYS / 2 + i);
    uint64_t n = bytes_read() - before;
    print_message("%llu KiB read for %u gets\n", (unsigned long long)n / 1024, GETS);
    assert_true(n < GETS * KIB(16));
    s->ops->close(s);
}

/* --- stores with many tables ------------------------------------------------------------------ */

#define MANY_TABLES (TUNING_MANY_TABLES + 44)
#define TABLE_KEYS  2 /* a table ends after its first block is written, which takes a second key */

/* Makes n tables in the last level. They have the keys below n * TABLE_KEYS. */
static const char *make_tables(const char *name, unsigned n)
{
    const char *dir = t_path(t_tmpdir(), name);
    struct store *s = open_store(dir);
    s->ops->close(s);
    rocksdb_options_t *usual = rocks_options(), *o = rocksdb_options_create();
    const char *changes = "target_file_size_base=1;block_based_table_factory={block_size=1}";
    char key[12], *text = NULL;
    rocksdb_get_options_from_string(usual, changes, o, &text);
    assert_null(text);
    rocksdb_t *db = rocksdb_open(o, dir, &text);
    assert_null(text);
    rocksdb_writeoptions_t *write = rocksdb_writeoptions_create();
    for (unsigned round = 0; round < 2; round++) { /* a single table would only be moved */
        for (unsigned i = 0; i < n * TABLE_KEYS; i++)
            rocksdb_put(db, write, key, key_of(key, i).n, "", 0, &text);
        rocksdb_compact_range(db, NULL, 0, NULL, 0);
    }
    assert_null(text);
    rocksdb_writeoptions_destroy(write);
    rocksdb_close(db);
    rocksdb_options_destroy(o);
    rocksdb_options_destroy(usual);
    return dir;
}

static void get_all(struct store *s, unsigned n)
{
    for (unsigned i = 0; i < n; i++)
        get(s, i * TABLE_KEYS);
}

static uint64_t filters_asked(unsigned tables)
{
    struct store *s = open_store(make_tables("store", tables));
    rocksdb_perfcontext_t *counts = rocksdb_perfcontext_create();
    rocksdb_set_perf_level(rocksdb_enable_count);
    rocksdb_perfcontext_reset(counts);
    get_all(s, tables);
    const uint64_t n = rocksdb_perfcontext_metric(counts, rocksdb_bloom_sst_hit_count);
    rocksdb_perfcontext_destroy(counts);
    s->ops->close(s);
    return n;
}

TEST(a_small_store_uses_the_filters_of_its_last_level)
{
    assert_int_equal(filters_asked(20), 20);
}

TEST(a_large_store_does_without_the_filters_of_its_last_level)
{
    assert_int_equal(filters_asked(MANY_TABLES), 0);
}

static unsigned count_descriptors(void)
{
    g_autoptr(GDir) all = g_dir_open("/proc/self/fd", 0, NULL);
    unsigned n = 0;
    while (g_dir_read_name(all))
        n++;
    return n;
}

TEST(stores_share_half_of_the_descriptors)
{
    struct store *stores[3];
    struct rlimit was;
    T_OK(getrlimit(RLIMIT_NOFILE, &was));
    T_OK(setrlimit(RLIMIT_NOFILE, &(struct rlimit){400, was.rlim_max}));
    for (unsigned i = 0; i < ARRAY_LEN(stores); i++)
        stores[i] = open_store(make_tables((char[]){(char)('a' + i), 0}, MANY_TABLES));
    for (unsigned i = 0; i < ARRAY_LEN(stores); i++) {
        stores[i]->ops->collect(stores[i], GIB(1));
        get_all(stores[i], MANY_TABLES);
    }
    assert_in_range(count_descriptors(), 150, 220);
    for (unsigned i = 0; i < ARRAY_LEN(stores); i++)
        stores[i]->ops->close(stores[i]);
    T_OK(setrlimit(RLIMIT_NOFILE, &was));
}

TEST(the_filters_and_indexes_of_a_table_count_while_it_is_open)
{
    const char *dir = t_path(t_tmpdir(), "store");
    struct store *s = open_store(dir);
    for (unsigned i = 0; i < KEYS; i += BATCH)
        write_batch(s, STORE_PUT, i);
    T_OK(flush(s));
    get(s, 0);
    assert_in_range(rocks_open_metadata_bytes(), KEYS * 10 / 8, KEYS * 11 / 8);
    s->ops->close(s);
    assert_int_equal(rocks_open_metadata_bytes(), 0);
}

T_MAIN()
