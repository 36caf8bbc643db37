/* SPDX-License-Identifier: Apache-2.0 */
/*
 * damaged_files.h - finds the files that blocks belong to, and their paths, without a volume.
 *
 * A file does not know its names. They are searched for in its own shard, where most are, and then in the
 * others, with one bounded read at a time. It only reads, and checks no permissions. One thread.
 */
#pragma once

#include "cluster/client/client.h"

struct damaged_file {
    uint64_t snapshot; /* 0: the present state */
    uint64_t offset;   /* of the first of its blocks that were added */
    uint64_t inode;    /* 0: it was not found */
    const char *path;  /* NULL: it was not found */
    bool is_removed;   /* it has no name, and is still open or about to be reclaimed */
};

struct damaged_files;

struct damaged_files *damaged_files_create(void);
void damaged_files_destroy(struct damaged_files *all);
/* False: the key is no block's. */
bool damaged_files_add(struct damaged_files *all, struct bytes key, uint64_t snapshot);
size_t damaged_files_count(const struct damaged_files *all);

/* Reports the first `max` files, those of the present state first: each once for each of its names, and once
 * if it finds none. An error or the deadline (clock_mono_ms) ends only the search, not the report. */
typedef void damaged_file_fn(void *ctx, const struct damaged_file *file);
void damaged_files_name(struct damaged_files *all, struct client *c, size_t max,
                        uint64_t deadline_ms, damaged_file_fn *report, void *ctx);
