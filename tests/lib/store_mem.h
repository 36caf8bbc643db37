/* SPDX-License-Identifier: Apache-2.0 */
/*
 * store_mem.h - the state store in memory, for the simulator and unit tests.
 *
 * The crash model: a `store_mem_disk` outlives its stores and keeps what flushes made durable.
 * Closing a store without a flush and opening it again shows the last flushed state;
 * store_mem_crash may keep some of the later batches. Checkpoints and installs copy between named
 * images on the disk. A checkpoint is also a directory of files (tables_mem.h).
 */
#pragma once

#include "cluster/store/state/store.h"

struct store_mem_disk;
struct store_mem_disk *store_mem_disk_create(void);
void store_mem_disk_destroy(struct store_mem_disk *d);
/* Replaces what `to` holds with a copy of what `from` holds. No store of `to` may be open. */
void store_mem_disk_copy(struct store_mem_disk *to, struct store_mem_disk *from);
/* From now on flushes, or also batches, of all its stores meet a full disk. */
enum store_mem_room { STORE_MEM_ROOM, STORE_MEM_NO_FLUSH, STORE_MEM_FULL };
void store_mem_disk_set_room(struct store_mem_disk *d, enum store_mem_room room);

/* From now on `misses` is asked for each try_get, and for each step of an iterator from try_open:
 * true makes it a STORE_MISS. NULL: nothing misses. */
void store_mem_disk_set_misses(struct store_mem_disk *d, bool (*misses)(void *arg), void *arg);

/* From now on `is_bad` is asked for each row that is read: true makes the read fail with -ERR_CORRUPT.
 * `dir` is the store's. NULL: no row is bad. */
typedef bool store_mem_bad_fn(void *arg, const char *dir, struct bytes key, struct bytes value);
void store_mem_disk_set_bad(struct store_mem_disk *d, store_mem_bad_fn *is_bad, void *arg);

/* Its file system, with the page files in each store's directory: files_mem.h can damage them. */
struct store_files *store_mem_disk_files(struct store_mem_disk *d);
/* The value of this key, in any of its table stores, gives -ERR_CORRUPT until it is written again. */
void store_mem_disk_set_readable(struct store_mem_disk *d, struct bytes key, bool readable);

/* A page store on top of the table store, as store_rocks_open gives. */
int store_mem_open(struct store_mem_disk *d, const char *dir, struct store **ret);
/* What a crash keeps of a store that is open: drops it without a flush; `extra_batches` of the
 * unflushed ones survive. */
void store_mem_crash(struct store *s, size_t extra_batches);

struct store_maker *store_mem_maker_create(struct store_mem_disk *d); /* borrows d */
