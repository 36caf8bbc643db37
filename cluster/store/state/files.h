/* SPDX-License-Identifier: Apache-2.0 */
/*
 * files.h - the file system under the stores, as delta.h uses it: the real one, or the simulator's
 * (tests/lib/files_mem.h).
 *
 * Every call may wait for the disk, so only jobs (store.h) make them. All return 0 or a code of
 * err.h; -ERR_NOT_FOUND if a file or directory that must exist does not.
 */
#pragma once

#include "cluster/store/state/file_list.h"

struct store_file; /* one that is being written */

struct store_files {
    /* The regular files of dir, sorted, with name, size and mtime_ns (file_list.h). */
    int (*list)(struct store_files *fs, const char *dir, GArray **ret);
    int (*make_dir)(struct store_files *fs, const char *dir);   /* durable; it may exist */
    int (*remove_dir)(struct store_files *fs, const char *dir); /* with contents; may be absent */
    int (*sync_dir)(struct store_files *fs, const char *dir);

    /* Exactly n bytes, or -ERR_CORRUPT. */
    int (*read)(struct store_files *fs, const char *path, void *p, size_t n, uint64_t offset);
    /* An empty file. One that had the name is unlinked, so its other links keep their contents. */
    int (*create)(struct store_files *fs, const char *path, struct store_file **ret);
    int (*append)(struct store_file *f, struct bytes data);
    int (*sync)(struct store_file *f);
    void (*close)(struct store_file *f); /* any thread */

    int (*rename)(struct store_files *fs, const char *from, const char *to);
    /* A hard link; a synced copy on a file system that has none. */
    int (*link)(struct store_files *fs, const char *from, const char *to);
    int (*remove)(struct store_files *fs, const char *path);
};

struct store_files *store_files_posix(void); /* has no state, and is never freed */
