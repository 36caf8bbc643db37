/* SPDX-License-Identifier: Apache-2.0 */
/*
 * rocks_nowait.h - reads of RocksDB that fail instead of waiting for the disk.
 *
 * RocksDB's own cache-only read tier knows only its block cache. That holds no blobs and little
 * else, so nearly every read of a file's block would miss. Here RocksDB reads its files through a
 * layer that asks the kernel's page cache with RWF_NOWAIT, which costs a cached read nothing.
 *
 * Between begin and end, on that thread, a read that the page cache cannot serve fails, and so does
 * opening a file. RocksDB remembers neither failure. On a file system without RWF_NOWAIT (ZFS, FUSE,
 * overlayfs) all reads of files fail so; tmpfs is read as usual.
 */
#pragma once

#include <rocksdb/c.h>

#ifdef __cplusplus
extern "C" {
#endif

/* Called before RocksDB creates a table, on its thread. 0, or a code of err.h that fails it. */
typedef int rocks_barrier_fn(void *arg);

/* The default environment with that layer; all share their threads. `barrier` may be NULL. Freed
 * with rocksdb_env_destroy. */
rocksdb_env_t *rocks_nowait_env_create(rocks_barrier_fn *barrier, void *arg);
/* The size of the filters and indexes of all tables that are open in such environments. */
uint64_t rocks_open_metadata_bytes(void);

void rocks_nowait_begin(void);
/* True: something was refused since begin, and whatever RocksDB returned must be discarded. */
bool rocks_nowait_end(void);
bool rocks_nowait_active(void); /* this thread is between begin and end */
/* Between begin and end: another thread is opening a file. It holds a lock meanwhile for which this
 * read might wait, unless it keeps to ROCKS_CACHE_TIER. */
bool rocks_nowait_contended(void);

#define ROCKS_CACHE_TIER 1 /* ReadTier::kBlockCacheTier */

#ifdef __cplusplus
}
#endif
