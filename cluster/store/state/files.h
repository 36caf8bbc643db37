/* SPDX-License-Identifier: Apache-2.0 */
/*
 * files.h - the file system under the stores, for transfers, page files and sorts: the real one, or
 * the simulator's (tests/lib/files_mem.h).
 *
 * Any thread. Every call but a FILE_READ_CACHED may sleep for the disk. All return 0 or a code of
 * err.h; -ERR_NOT_FOUND if a file or directory that must exist does not.
 */
#pragma once

#include "cluster/store/state/file_list.h"

struct store_file; /* an open one: for appending, or for reading by several threads */

enum file_read {
    FILE_READ_CACHED, /* -ERR_BUSY instead of waiting for more than a moment (quick_read.h) */
    FILE_READ_ANY,
    FILE_READ_DISK, /* past the page cache, where that has nothing to write */
};

struct store_files {
    /* The regular files of dir, sorted, with all but id and source (file_list.h). */
    int (*list)(struct store_files *fs, const char *dir, GArray **ret);
    int (*make_dir)(struct store_files *fs, const char *dir);   /* durable; it may exist */
    int (*remove_dir)(struct store_files *fs, const char *dir); /* with contents; may be absent */
    int (*sync_dir)(struct store_files *fs, const char *dir);

    /* Exactly n bytes, or -ERR_CORRUPT. */
    int (*read)(struct store_files *fs, const char *path, void *p, size_t n, uint64_t offset);
    int (*open)(struct store_files *fs, const char *path, struct store_file **ret); /* to read */
    /* Exactly n bytes, or -ERR_CORRUPT; also of what is not synced yet. */
    int (*read_at)(struct store_file *f, void *p, size_t n, uint64_t offset, enum file_read how);
    /* An empty file. One that had the name is unlinked, so its other links keep their contents. */
    int (*create)(struct store_files *fs, const char *path, struct store_file **ret);
    /* An empty file without a name, to append to and to read. It is gone after close, or a crash. */
    int (*create_temporary)(struct store_files *fs, const char *dir, struct store_file **ret);
    int (*append)(struct store_file *f, struct bytes data);
    int (*append_hole)(struct store_file *f, uint64_t n); /* zeros, where there are no holes */
    int (*sync)(struct store_file *f);
    void (*close)(struct store_file *f); /* any thread */

    /* Frees the space of these bytes, which become zeros; the size stays. Not synced. -ERR_BUSY: the
     * file has another link. -ERR_INVALID: the file system has no holes. */
    int (*punch)(struct store_files *fs, const char *path, uint64_t offset, uint64_t n);
    /* The bytes of a file that lie in holes, as far as the file system tells; 0 after an error. A punch
     * need not show here: one that is smaller than a block, which has 128 KiB on ZFS, only zeroes it. */
    uint64_t (*hole_bytes)(struct store_files *fs, const char *path);
    /* A hole frees only the extents that it covers entirely, as on btrfs. */
    bool (*frees_whole_extents)(struct store_files *fs, const char *dir);
    /* btrfs counts freed space only at its next commit, up to 30 s later. Begins that. May be NULL. */
    void (*show_freed)(struct store_files *fs, const char *dir);

    int (*rename)(struct store_files *fs, const char *from, const char *to);
    /* A hard link; a synced copy on a file system that has none. */
    int (*link)(struct store_files *fs, const char *from, const char *to);
    int (*hard_link)(struct store_files *fs, const char *from, const char *to); /* or an error */
    bool (*has_other_links)(struct store_files *fs, const char *path);
    int (*remove)(struct store_files *fs, const char *path);
};

struct store_files *store_files_posix(void); /* has no state, and is never freed */
