/* SPDX-License-Identifier: Apache-2.0 */
/*
 * files_mem.h - the file system of cluster/store/state/files.h in memory.
 *
 * A file has its size as soon as it is written, but `read` gives zeros until it is synced: that is the
 * worst that a crash could leave. `read_at` shows what was written, until files_mem_crash.
 */
#pragma once

#include "cluster/store/state/files.h"
#include "tests/lib/inode_mem.h"

struct store_files *files_mem_create(void);
void files_mem_destroy(struct store_files *fs);
void files_mem_set_full(struct store_files *fs, bool full); /* syncs fail while it is */
/* The two directories, either of which may be absent, change places with all that is in them. */
void files_mem_exchange(struct store_files *fs, const char *a, const char *b);
/* Replaces all files of `to` with copies of those of `from`. Links become separate files. */
void files_mem_copy(struct store_files *to, struct store_files *from);
/* Asked for each FILE_READ_CACHED: true makes it fail. NULL: none does. */
void files_mem_set_misses(struct store_files *fs, bool (*misses)(void *arg), void *arg);

/* Returns the inode with this name, without a new reference, or NULL. */
struct store_file *files_mem_find(struct store_files *fs, const char *path);
/* Gives a name to an inode that was created elsewhere. The inode may outlive the file system, but
 * must not be written then. */
void files_mem_link_inode(struct store_files *fs, struct store_file *inode, const char *path);
/* Writes and syncs, even on a full disk. A gap is filled with zeros. The inode needs no name. */
void files_mem_write_durably(struct store_file *inode, uint64_t offset, struct bytes data);

/* The files of `dir` with this suffix lose all that was not synced: contents, or their names. */
void files_mem_crash(struct store_files *fs, const char *dir, const char *suffix);
/* Damage, under all names of the file: a bit of that byte; the 4 KiB around it give -ERR_IO. */
void files_mem_flip(struct store_files *fs, const char *path, uint64_t offset);
void files_mem_set_readable(struct store_files *fs, const char *path, uint64_t offset,
                            bool readable);
