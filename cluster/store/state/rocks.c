/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/store/state/rocks.h"

#include <pthread.h>
#include <stdio.h>
#include <sys/resource.h>
#include "cluster/base/codec.h"
#include "cluster/store/state/rocks_files.h"
#include "cluster/store/state/rocks_nowait.h"
#include "cluster/store/state/store.h"

/* The limit of a manifest: for any store, and for each table or blob file at the opening. */
#define MANIFEST_BYTES      MIB(16)
#define MANIFEST_FILE_BYTES 512

/* RocksDB computes a checksum of each blob that it writes or reads. Debian's is built for processors
 * without an instruction for that, and took a sixth of a node's time while long files were written.
 * A program's own functions go before those of its libraries, so this one replaces RocksDB's
 * rocksdb::crc32c::Extend(uint32_t, const char *, size_t). */
uint32_t rocks_crc32c(uint32_t crc, const char *p,
                      size_t n) __asm__("_ZN7rocksdb6crc32c6ExtendEjPKcm");

uint32_t rocks_crc32c(uint32_t crc, const char *p, size_t n)
{
    return crc32c(crc, p, n);
}

/* What all stores of the process share. Lives as long as the process: RocksDB's default environment
 * and its threads do, too. */
static pthread_once_t shared_once = PTHREAD_ONCE_INIT;
static rocksdb_cache_t *shared_cache;
static rocksdb_env_t *shared_env;
static pthread_mutex_t tuning_lock = PTHREAD_MUTEX_INITIALIZER; /* guards these four: */
static struct store_size all_stores;
static struct file_demand all_wanted;
static uint64_t fixed_cache_bytes;
static struct process_tuning process_tuned;

static struct store_tuning small_store(void)
{
    return tuning_of_store((struct store_size){0});
}

/* In few parts: the filter of a table of references into blob files has half a megabyte. Where that
 * is more than a part holds, it is never kept, and each get reads it. */
static rocksdb_cache_t *make_cache(void)
{
    rocksdb_lru_cache_options_t *o = rocksdb_lru_cache_options_create();
    rocksdb_lru_cache_options_set_capacity(o, process_tuned.cache_bytes);
    rocksdb_lru_cache_options_set_num_shard_bits(o, ROCKS_CACHE_PART_BITS);
    rocks_protect_filters(o, 0.9); /* those of large stores take that much (tuning.c) */
    rocksdb_cache_t *cache = rocksdb_cache_create_lru_opts(o);
    rocksdb_lru_cache_options_destroy(o);
    return cache;
}

static void make_shared(void)
{
    process_tuned = tuning_of_process(all_stores, 0);
    shared_cache = make_cache();
    shared_env = rocks_nowait_env_create(NULL, NULL);
    rocksdb_env_set_high_priority_background_threads(shared_env, 1); /* flushes */
    rocksdb_env_set_background_threads(shared_env, 1);               /* compactions */
}

static rocksdb_block_based_table_options_t *table_options(void)
{
    rocksdb_block_based_table_options_t *t = rocksdb_block_based_options_create();
    rocksdb_block_based_options_set_block_cache(t, shared_cache);
    rocksdb_block_based_options_set_block_size(t, KIB(8));
    /* Whole-key filter: a get of an absent key (a create's first look) reads no block. */
    rocksdb_block_based_options_set_filter_policy(t, rocksdb_filterpolicy_create_bloom_full(10));
    /* Filters and indexes count against the cache, or memory would grow with the data. */
    rocksdb_block_based_options_set_cache_index_and_filter_blocks(t, 1);
    rocksdb_block_based_options_set_pin_l0_filter_and_index_blocks_in_cache(t, 1);
    /* Neighbouring entries of an index share most of their bytes, which makes it a third as large. */
    rocksdb_block_based_options_set_index_block_restart_interval(t, 16);
    rocksdb_block_based_options_set_format_version(t, 5);
    return t;
}

static void set_blobs(rocksdb_options_t *o)
{
    rocksdb_options_set_enable_blob_files(o, 1);
    rocksdb_options_set_min_blob_size(o, ROCKS_BLOB_MIN);
    rocksdb_options_set_blob_file_size(o, small_store().blob_file_bytes);
    rocksdb_options_set_blob_compression_type(o, rocksdb_no_compression);
    rocksdb_options_set_enable_blob_gc(o, 0); /* collector.h does that */
    rocks_files_prepare(o);
}

/* A write that has to wait holds up the node's loop, and with it every group's heartbeats. So
 * RocksDB's own limits lie beyond those of rocks_is_behind. Compactions that lag further down show
 * in level 0 sooner or later. */
static void set_stalls(rocksdb_options_t *o)
{
    rocksdb_options_set_write_buffer_size(o, small_store().memtable_bytes);
    rocksdb_options_set_max_write_buffer_number(o, ROCKS_MEMTABLES);
    rocksdb_options_set_level0_slowdown_writes_trigger(o, ROCKS_L0_SLOW);
    rocksdb_options_set_level0_stop_writes_trigger(o, ROCKS_L0_STOP);
    rocksdb_options_set_soft_pending_compaction_bytes_limit(o, 0);
    rocksdb_options_set_hard_pending_compaction_bytes_limit(o, 0);
    /* Removing a large file may take long: not under a caller who closes an iterator. */
    rocksdb_options_set_avoid_unnecessary_blocking_io(o, 1);
}

static void set_memory(rocksdb_options_t *o)
{
    rocksdb_options_set_max_open_files(o, (int)tuning_wanted_files(0));
    /* The default of 64 parts would close files while most parts have room, and overrun a small limit. */
    rocksdb_options_set_table_cache_numshardbits(o, ROCKS_CACHE_PART_BITS);
    /* The values of neighbouring keys often lie one behind the other: the kernel may read ahead. */
    rocksdb_options_set_advise_random_on_open(o, 0);
    /* Much smaller than a memtable of blobs, so that compactions (and with them blob collection)
     * find files to work on: only keys and references are in here. */
    rocksdb_options_set_target_file_size_base(o, MIB(4));
    rocksdb_options_set_max_bytes_for_level_base(o, MIB(32));
    rocksdb_options_set_level_compaction_dynamic_level_bytes(o, 1);
    /* A filter of 160 KiB saves most gets the search of the memtable, which takes as long as that of a table. */
    rocksdb_options_set_memtable_prefix_bloom_size_ratio(o, 0.005);
    rocksdb_options_set_max_background_jobs(o, 2);
    rocksdb_options_set_bytes_per_sync(o, MIB(1));
}

/* What the C API has no setter for. Closing must not wait for a flush (node.h: shutdown and crash are one path). */
static rocksdb_options_t *with_named_options(rocksdb_options_t *o)
{
    rocksdb_options_t *ret = rocksdb_options_create();
    char *text = NULL;
    rocksdb_get_options_from_string(
        o, "avoid_flush_during_shutdown=true; memtable_whole_key_filtering=true", ret, &text);
    ASSERT(!text); /* RocksDB's own names of its own options */
    rocksdb_options_destroy(o);
    return ret;
}

rocksdb_options_t *rocks_options(void)
{
    pthread_once(&shared_once, make_shared);
    rocksdb_options_t *o = rocksdb_options_create();
    rocksdb_options_set_env(o, shared_env);
    rocksdb_options_set_create_if_missing(o, 1);
    rocksdb_options_set_paranoid_checks(o, 1);
    rocksdb_options_set_compression(o, rocksdb_lz4_compression);
    set_stalls(o);
    set_memory(o);
    set_blobs(o);
    rocksdb_block_based_table_options_t *t = table_options();
    rocksdb_options_set_block_based_table_factory(o, t);
    rocksdb_block_based_options_destroy(t);
    /* Its own log stays empty: a write that finds the disk full is an assertion to RocksDB, and the
     * process would end at each start. Errors are told to us. A log of bounded size begins with
     * lines that no level leaves out. */
    rocksdb_options_set_info_log_level(o, ROCKS_LOG_NOTHING);
    rocksdb_options_set_max_log_file_size(o, 0);
    rocksdb_options_set_keep_log_file_num(o, 1);
    rocksdb_options_set_stats_dump_period_sec(o, 0);
    rocksdb_options_set_stats_persist_period_sec(o, 0);
    rocksdb_options_set_skip_stats_update_on_db_open(o, 1);
    /* On ext4, an allocation that fails keeps what it got. The default of 4 MiB would so take the
     * little space in which a store has to open on a full disk. */
    rocksdb_options_set_manifest_preallocation_size(o, KIB(64));
    return with_named_options(o);
}

/* --- settings by size ------------------------------------------------------------------------- */

void rocks_adapt_options(rocksdb_options_t *o, const char *dir)
{
    g_autoptr(GDir) listing = g_dir_open(dir, 0, NULL);
    size_t tables = 0, blob_files = 0;
    for (const char *name; listing && (name = g_dir_read_name(listing)) != NULL;) {
        if (g_str_has_suffix(name, ".sst"))
            tables++;
        else if (g_str_has_suffix(name, ".blob"))
            blob_files++;
    }
    /* An opening replays the whole manifest, so RocksDB shall begin a new one before that takes long. But
     * a new one lists all files, and must be well below the limit, or each flush would write another. */
    rocksdb_options_set_max_manifest_file_size(o, MANIFEST_BYTES + (tables + blob_files) * MANIFEST_FILE_BYTES);
    /* The last level has nine tenths of the filters, and most gets that reach it find their key. In a large
     * store a filter of up to 500 KB is often not in the cache, while all it can save is one block of 8 KiB.
     * So there RocksDB neither reads nor writes them. */
    rocksdb_options_set_optimize_filters_for_hits(o, tables >= TUNING_MANY_TABLES);
}

static void tune_process(struct store_size before, struct store_size now)
{
    pthread_mutex_lock(&tuning_lock);
    all_stores.tables += now.tables - before.tables;
    all_stores.blobs += now.blobs - before.blobs;
    struct process_tuning t = tuning_of_process(all_stores, rocks_open_metadata_bytes());
    if (fixed_cache_bytes > 0)
        t.cache_bytes = fixed_cache_bytes;
    if (t.cache_bytes != process_tuned.cache_bytes)
        rocksdb_cache_set_capacity(shared_cache, t.cache_bytes);
    if (t.compaction_threads != process_tuned.compaction_threads)
        rocksdb_env_set_background_threads(shared_env, (int)t.compaction_threads);
    process_tuned = t;
    pthread_mutex_unlock(&tuning_lock);
}

void store_rocks_set_cache(uint64_t bytes)
{
    pthread_once(&shared_once, make_shared);
    pthread_mutex_lock(&tuning_lock);
    fixed_cache_bytes = bytes;
    pthread_mutex_unlock(&tuning_lock);
    tune_process((struct store_size){0}, (struct store_size){0});
}

uint64_t rocks_cache_bytes(void)
{
    return rocksdb_cache_get_capacity(shared_cache);
}

static bool set_write_sizes(rocksdb_t *db, const struct store_tuning *t)
{
    char memtable[24], blob_file[24], *text = NULL;
    snprintf(memtable, sizeof(memtable), "%" G_GUINT64_FORMAT, t->memtable_bytes);
    snprintf(blob_file, sizeof(blob_file), "%" G_GUINT64_FORMAT, t->blob_file_bytes);
    const char *const keys[] = {"write_buffer_size", "blob_file_size"};
    const char *const values[] = {memtable, blob_file};
    rocksdb_set_options(db, ARRAY_LEN(keys), keys, values, &text);
    bool done = !text;
    rocksdb_free(text);
    return done;
}

/* Returns what all stores want. */
static struct file_demand want_files(struct rocks_tuned *tuned, unsigned wanted)
{
    pthread_mutex_lock(&tuning_lock);
    all_wanted.files = all_wanted.files - tuned->wanted_files + wanted;
    all_wanted.stores = all_wanted.stores - (tuned->wanted_files > 0) + (wanted > 0);
    const struct file_demand all = all_wanted;
    pthread_mutex_unlock(&tuning_lock);
    tuned->wanted_files = wanted;
    return all;
}

static uint64_t count_files(rocksdb_t *db)
{
    uint64_t n = rocks_number(db, "rocksdb.num-blob-files");
    for (unsigned level = 0; level < ROCKS_LEVELS; level++) {
        char property[40];
        snprintf(property, sizeof(property), "rocksdb.num-files-at-level%u", level);
        n += rocks_number(db, property);
    }
    return n;
}

static void tune_open_files(rocksdb_t *db, struct rocks_tuned *tuned)
{
    struct rlimit descriptors = {0};
    (void)getrlimit(RLIMIT_NOFILE, &descriptors);
    const unsigned needed = tuning_wanted_files(count_files(db));
    const struct file_demand all = want_files(tuned, MAX(tuned->wanted_files, needed));
    const unsigned n = tuning_open_files(tuned->wanted_files, all, descriptors.rlim_cur);
    /* Writes wait while RocksDB syncs a changed option, so small changes are left out. */
    if (MAX(n, tuned->open_files) > MIN(n, tuned->open_files) / 8 * 9 + 8 && rocks_set_open_files(db, n))
        tuned->open_files = n;
}

void rocks_tune(rocksdb_t *db, struct store_size size, struct rocks_tuned *tuned)
{
    const struct store_tuning t = tuning_of_store(size);
    struct store_tuning *now = &tuned->settings;
    tune_process(tuned->size, size);
    tuned->size = size;
    if (tuned->open_files == 0) {
        *now = small_store();
        tuned->open_files = tuning_wanted_files(0);
    }
    tune_open_files(db, tuned);
    if (t.flush_bytes > now->flush_bytes && set_write_sizes(db, &t)) {
        now->flush_bytes = t.flush_bytes;
        now->memtable_bytes = t.memtable_bytes;
        now->blob_file_bytes = t.blob_file_bytes;
    }
}

void rocks_untune(struct rocks_tuned *tuned)
{
    tune_process(tuned->size, (struct store_size){0});
    want_files(tuned, 0);
    *tuned = (struct rocks_tuned){0};
}

/* --- properties ------------------------------------------------------------------------------- */

uint64_t rocks_number(rocksdb_t *db, const char *property)
{
    char *text = rocksdb_property_value(db, property); /* not all numbers are "int properties" */
    uint64_t n = text ? g_ascii_strtoull(text, NULL, 10) : 0;
    rocksdb_free(text);
    return n;
}

struct store_size rocks_size(rocksdb_t *db)
{
    return (struct store_size){
        .tables = rocks_number(db, "rocksdb.live-sst-files-size"),
        .blobs = rocks_number(db, "rocksdb.live-blob-file-size"),
    };
}

uint64_t rocks_blob_garbage(rocksdb_t *db)
{
    return rocks_number(db, "rocksdb.live-blob-file-garbage-size");
}

uint64_t rocks_version(rocksdb_t *db)
{
    return rocks_number(db, "rocksdb.current-super-version-number") + 1;
}

uint64_t rocks_oldest_snapshot(rocksdb_t *db)
{
    uint64_t sequence = rocks_number(db, "rocksdb.oldest-snapshot-sequence");
    return sequence > 0 ? sequence : ROCKS_NO_SNAPSHOT; /* one of an empty store needs nothing */
}

bool rocks_is_behind(rocksdb_t *db)
{
    return rocks_number(db, "rocksdb.num-immutable-mem-table") >= ROCKS_MEMTABLES_BEHIND ||
           rocks_number(db, "rocksdb.num-files-at-level0") >= ROCKS_L0_BEHIND;
}
