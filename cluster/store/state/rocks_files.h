/* SPDX-License-Identifier: Apache-2.0 */
/*
 * rocks_files.h - RocksDB's tables and blob files: what is in them, and compactions of chosen ones.
 *
 * This is the part of the public C++ API (7.8 to 10.x) that the collector needs and the C API lacks.
 * It decides nothing. Any thread but a node's loop may call it: all of it may wait for the disk.
 * What a callback gets is borrowed.
 */
#pragma once

#include <rocksdb/c.h>

#ifdef __cplusplus
extern "C" {
#endif

/* Before opening: installs what the functions below rely on. */
void rocks_files_prepare(rocksdb_options_t *o);
bool rocks_set_open_files(rocksdb_t *db, unsigned n);
/* Blocks that are read only once do not evict filters and indexes from this share of the cache. */
void rocks_protect_filters(rocksdb_lru_cache_options_t *o, double share);

struct rocks_table {
    uint64_t number, bytes;
    uint64_t last_sequence; /* 0: compacted into the last level, where it hides nothing */
    unsigned level;
    bool busy;           /* in a compaction */
    const char *lo, *hi; /* its first and last key */
    size_t lo_n, hi_n;
};
typedef void rocks_table_fn(void *arg, const struct rocks_table *t);
void rocks_list_tables(rocksdb_t *db, rocks_table_fn *each, void *arg);

struct rocks_counts {
    uint64_t deletions;
    uint64_t references; /* to blobs; 0 in tables of earlier releases */
};
/* From the file: what RocksDB keeps in memory is incomplete after opening. False: cannot read it. */
bool rocks_table_counts(rocksdb_t *db, uint64_t number, struct rocks_counts *ret);

/* Looks up a sample of the table's deleted keys: the mean size of such a deletion and of the older
 * versions that it hides, with their blobs. False: a read failed, or an earlier release wrote it. */
bool rocks_sample_deletions(rocksdb_t *db, uint64_t number, uint64_t last_sequence,
                            uint64_t *ret_bytes);

struct rocks_blob_file {
    uint64_t number, bytes;
    uint64_t garbage; /* bytes whose references a compaction has dropped */
};
typedef void rocks_blob_file_fn(void *arg, const struct rocks_blob_file *f);
/* Holds RocksDB's mutex for a time that grows with the number of files. */
void rocks_list_blob_files(rocksdb_t *db, rocks_blob_file_fn *each, void *arg);

/* blob_file: where the value lies; 0: in the table, or this is a deletion. */
typedef void rocks_version_fn(void *arg, uint64_t sequence, uint64_t blob_file);
/* The versions of a key in memtables and tables, newest first. False: a read failed. */
bool rocks_list_versions(rocksdb_t *db, const char *key, size_t n, rocks_version_fn *each,
                         void *arg);

/* How many deleted keys the iterators of this thread have passed. Only differences count. It reads
 * no disk, so a loop may call it. */
uint64_t rocks_deleted_keys_passed(void);

/* Chooses the blobs that a compaction writes to a new blob file, with the same key, value and
 * sequence number. It is asked in key order, about the newest version among the inputs. */
struct rocks_mover {
    bool (*wants)(struct rocks_mover *m, const char *key, size_t n);
    uint64_t copied; /* bytes, counted up by the compaction */
};
enum rocks_outcome {
    ROCKS_COMPACTED,
    ROCKS_CONFLICT, /* with another compaction, or the tables are gone: list them again */
    ROCKS_FAILED,   /* an error of the disk, which the next write or flush reports; or closing */
};
/* Compacts these tables, and those that they overlap, into `level`, on the calling thread. mover may
 * be NULL. Level 0 gets one table. rocksdb_cancel_all_background_work ends it early. */
enum rocks_outcome rocks_compact(rocksdb_t *db, const uint64_t *tables, size_t n, unsigned level,
                                 struct rocks_mover *mover);

#ifdef __cplusplus
}
#endif
