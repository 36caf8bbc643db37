/* SPDX-License-Identifier: Apache-2.0 */
/*
 * rocks_names.h - the keys of a range without their values.
 *
 * RocksDB's iterator reads a value from its blob file as soon as it stands on the key. A caller that
 * only wants to know which keys there are (to delete them) would read all that they hold. The C API
 * of 7.8.3 has no way around that; the C++ one lists keys as they lie in memtables and tables.
 */
#pragma once

#include <rocksdb/c.h>

#ifdef __cplusplus
extern "C" {
#endif

/* value_n: how long its value is. */
typedef void rocks_name_fn(void *arg, const char *key, size_t n, size_t value_n);

/* Calls `each` with keys from `lo` on, in order: at most `most`. Where it ends says
 * nothing about what follows: an error of the disk ends it, too, and it looks at so many deleted
 * keys only. snapshot NULL: as of now, and nobody may write meanwhile. */
void rocks_names(rocksdb_t *db, const rocksdb_snapshot_t *snapshot, const char *lo, size_t lo_n,
                 size_t most, rocks_name_fn *each, void *arg);

#ifdef __cplusplus
}
#endif
