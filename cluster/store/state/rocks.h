/* SPDX-License-Identifier: Apache-2.0 */
/*
 * rocks.h - how raftfs sets RocksDB up (7.8.3, C API).
 *
 * Memory of one store: one memtable that fills and one that is being flushed, and its share of the
 * block cache and the background threads, which all stores of the process use. Their sizes follow
 * what is stored (tuning.h). The node flushes before a memtable is full; otherwise RocksDB does.
 *
 * RocksDB slows writes down when flushes or compactions lag, which would hold up the node's loop.
 * rocks_is_behind says so earlier, and the node then takes no new writes.
 */
#pragma once

#include <rocksdb/c.h>
#include "cluster/store/state/rocks_error.h"
#include "cluster/store/state/store.h"
#include "cluster/store/state/tuning.h"

#define ROCKS_MEMTABLES        5 /* writes are slowed when all but one are full */
#define ROCKS_MEMTABLES_BEHIND 3
#define ROCKS_L0_BEHIND        64 /* files in level 0 */
#define ROCKS_L0_SLOW          256
#define ROCKS_L0_STOP          512
#define ROCKS_CACHE_PART_BITS  2 /* in four parts, each with its own lock */

#define ROCKS_BLOB_MIN     STORE_LARGE /* values from here on live in blob files */
#define ROCKS_NAMES_FIRST  32      /* keys that are listed at once, deleted ones among them, */
#define ROCKS_NAMES        512     /* and later */
#define ROCKS_LOG_NOTHING  5       /* its level for headers, above that for fatal errors */
#define ROCKS_DELETES_MANY 1024    /* so many are worth a compaction; */
#define ROCKS_DELETES_FEW  64      /* on a disk that is nearly full */
#define ROCKS_LEVELS       7

/* To be freed with rocksdb_options_destroy. Thread safe. */
rocksdb_options_t *rocks_options(void);
/* Sets those that depend on the size of the store in `dir`, and cannot change while it is open. */
void rocks_adapt_options(rocksdb_options_t *o, const char *dir);

/* What was applied to one store. Starts as {0}. */
struct rocks_tuned {
    struct store_size size;
    struct store_tuning settings;
    unsigned wanted_files, open_files; /* tuning_open_files */
};
/* Applies the settings for this size to the store and to the process. Those of the store only grow
 * while it is open, except for its share of the descriptors. That and the cache also depend on what other
 * stores do, so call this about once a second. A change waits for the disk, and writes wait for it; after
 * a failure the next call tries again. Any thread. */
void rocks_tune(rocksdb_t *db, struct store_size size, struct rocks_tuned *tuned);
void rocks_untune(struct rocks_tuned *tuned); /* the store closes, and counts no more */
uint64_t rocks_cache_bytes(void);

/* These ask RocksDB's memory only. Any thread. */
uint64_t rocks_number(rocksdb_t *db, const char *property); /* 0 if it has no such property */
/* Never 0. It changes whenever the set of files does, and with each new memtable. */
uint64_t rocks_version(rocksdb_t *db);
/* These two add up all files. */
struct store_size rocks_size(rocksdb_t *db);
uint64_t rocks_blob_garbage(rocksdb_t *db);
#define ROCKS_NO_SNAPSHOT UINT64_MAX
uint64_t rocks_oldest_snapshot(rocksdb_t *db); /* its sequence number */
bool rocks_is_behind(rocksdb_t *db);
