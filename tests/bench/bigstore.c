/* SPDX-License-Identifier: Apache-2.0 */
/*
 * bigstore - three stores with the keys and the number of files that a node has for so many GiB of
 * blocks of 64 KiB. Each value is 8 bytes, so 1 TiB takes about 1.2 GB.
 *
 *   bigstore make DIR GIB
 *   bigstore measure DIR GIB
 *
 * measure prints one line, separated by tabs: blob files, MB of tables, MB of cache, seconds to open,
 * MB of memory after the gets, us for a get, ms to list one store's blob files (the longest time for
 * which the collector holds RocksDB's mutex).
 */
#include <stdio.h>
#include <stdlib.h>
#include <sys/resource.h>
#include "cluster/base/clock.h"
#include "cluster/base/codec.h"
#include "cluster/base/rng.h"
#include "cluster/store/state/rocks.h"
#include "cluster/store/state/rocks_files.h"

#define STORES       3
#define BLOCK        KIB(64)
#define FILE_BLOCKS  256 /* of a user's file: 16 MiB */
#define KEY_BYTES    19
#define VALUE_BYTES  8
#define RECORD_BYTES (32 + KEY_BYTES + VALUE_BYTES) /* in a blob file */
#define FLUSH_BLOCKS (GIB(8) / BLOCK)
#define GETS         200000

static void check(char *text)
{
    if (!text)
        return;
    fprintf(stderr, "bigstore: %s\n", text);
    exit(1);
}

/* Shard, kind, inode, block. */
static void make_key(uint8_t key[KEY_BYTES], uint64_t block)
{
    const uint64_t inode = GUINT64_TO_BE(block / FILE_BLOCKS),
                   index = GUINT64_TO_BE(block % FILE_BLOCKS);
    key[0] = 0;
    key[1] = (uint8_t)(block / FILE_BLOCKS * 37 % 85);
    key[2] = 'b';
    memcpy(key + 3, &inode, 8);
    memcpy(key + 11, &index, 8);
}

static rocksdb_t *open_db(const char *dir, unsigned i)
{
    g_autofree char *path = g_strdup_printf("%s/%u", dir, i);
    rocksdb_options_t *o = rocks_options();
    char *text = NULL;
    rocksdb_options_set_min_blob_size(o, VALUE_BYTES);
    rocksdb_t *db = rocksdb_open(o, path, &text);
    check(text);
    rocksdb_options_destroy(o);
    return db;
}

/* One flush here stands for many: it makes a blob file for each that a node would have made. */
static void set_file_size(rocksdb_t *db, uint64_t blocks_so_far)
{
    const struct store_size size = {.blobs = blocks_so_far * BLOCK};
    const uint64_t flush = MAX(tuning_of_store(size, 0).flush_bytes, MIB(16));
    g_autofree char *value = g_strdup_printf("%" G_GUINT64_FORMAT, flush / BLOCK * RECORD_BYTES);
    char *text = NULL;
    rocksdb_set_options(db, 1, (const char *[]){"blob_file_size"}, (const char *[]){value}, &text);
    check(text);
}

static void make(rocksdb_t *db, uint64_t blocks)
{
    rocksdb_writeoptions_t *write = rocksdb_writeoptions_create();
    rocksdb_flushoptions_t *flush = rocksdb_flushoptions_create();
    rocksdb_writebatch_t *b = rocksdb_writebatch_create();
    char *text = NULL;
    rocksdb_writeoptions_disable_WAL(write, 1);
    for (uint64_t from = 0; from < blocks; from += FLUSH_BLOCKS) {
        set_file_size(db, from);
        rocksdb_writebatch_clear(b);
        for (uint64_t block = from; block < MIN(from + FLUSH_BLOCKS, blocks); block++) {
            uint8_t key[KEY_BYTES];
            make_key(key, block);
            rocksdb_writebatch_put(b, (char *)key, KEY_BYTES, (char *)&block, VALUE_BYTES);
        }
        rocksdb_write(db, write, b, &text);
        check(text);
        rocksdb_flush(db, flush, &text);
        check(text);
    }
    while (rocks_number(db, "rocksdb.compaction-pending") > 0 ||
           rocks_number(db, "rocksdb.num-running-compactions") > 0)
        g_usleep(10000);
    rocksdb_writebatch_destroy(b);
    rocksdb_flushoptions_destroy(flush);
    rocksdb_writeoptions_destroy(write);
}

/* Returns the nanoseconds for one. */
static double get_many(rocksdb_t *const *dbs, uint64_t blocks, struct rng *rng)
{
    rocksdb_readoptions_t *read = rocksdb_readoptions_create();
    const uint64_t began = clock_mono_ns();
    for (unsigned i = 0; i < GETS; i++) {
        uint8_t key[KEY_BYTES];
        char *text = NULL;
        make_key(key, rng_below(rng, blocks));
        rocksdb_pinnableslice_t *v =
            rocksdb_get_pinned(dbs[i % STORES], read, (char *)key, KEY_BYTES, &text);
        check(text);
        ASSERT(v);
        rocksdb_pinnableslice_destroy(v);
    }
    rocksdb_readoptions_destroy(read);
    return (double)(clock_mono_ns() - began) / GETS;
}

static void count_file(void *n, const struct rocks_blob_file *f UNUSED)
{
    ++*(uint64_t *)n;
}

static void measure(const char *dir, uint64_t blocks)
{
    rocksdb_t *dbs[STORES];
    struct rocks_tuned tuned[STORES] = {0};
    struct rng rng;
    struct rusage usage;
    uint64_t tables = 0, files = 0, began = clock_mono_ns();
    for (unsigned i = 0; i < STORES; i++) {
        dbs[i] = open_db(dir, i);
        const struct store_size size = {rocks_size(dbs[i]).tables, blocks * BLOCK};
        rocks_tune(dbs[i], size, &tuned[i]);
        tables += size.tables;
    }
    const uint64_t open_ns = clock_mono_ns() - began;
    rng_seed(&rng, 1);
    get_many(dbs, blocks, &rng); /* fills the cache */
    const double get_ns = get_many(dbs, blocks, &rng);
    began = clock_mono_ns();
    for (unsigned i = 0; i < STORES; i++)
        rocks_list_blob_files(dbs[i], count_file, &files);
    const uint64_t list_ns = (clock_mono_ns() - began) / STORES;
    getrusage(RUSAGE_SELF, &usage);
    printf("%.0f\t%.0f\t%.0f\t%.2f\t%.0f\t%.1f\t%.1f\n", (double)files, (double)tables / 1e6,
           (double)rocks_cache_bytes() / 1e6, (double)open_ns / 1e9,
           (double)usage.ru_maxrss * 1024 / 1e6, get_ns / 1e3, (double)list_ns / 1e6);
    for (unsigned i = 0; i < STORES; i++)
        rocksdb_close(dbs[i]);
}

int main(int argc, char **argv)
{
    const uint64_t blocks = argc == 4 ? GIB(strtoull(argv[3], NULL, 10)) / BLOCK / STORES : 0;
    struct rlimit files;
    if (blocks == 0 || (strcmp(argv[1], "make") != 0 && strcmp(argv[1], "measure") != 0)) {
        fprintf(stderr, "usage: bigstore make|measure DIR GIB\n");
        return 2;
    }
    if (getrlimit(RLIMIT_NOFILE, &files) == 0) { /* as raftfsd does */
        files.rlim_cur = files.rlim_max;
        (void)setrlimit(RLIMIT_NOFILE, &files);
    }
    if (strcmp(argv[1], "measure") == 0) {
        measure(argv[2], blocks);
        return 0;
    }
    for (unsigned i = 0; i < STORES; i++) {
        rocksdb_t *db = open_db(argv[2], i);
        make(db, blocks);
        rocksdb_close(db);
    }
    return 0;
}
