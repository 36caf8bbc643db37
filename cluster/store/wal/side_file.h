/* SPDX-License-Identifier: Apache-2.0 */
/*
 * side_file.h - one side file: its names, and what the log knows of it.
 *
 *             make              first batch             full or idle              freed
 *   (disk) --------> the next ---------------> current --------------> closed ------------+
 *                                                                                         |
 *   (gone) <--------------------------- archived, if a member needs it <------------------+
 *
 * side_files.h has the first row, side_archive.h the second.
 */
#pragma once

#include "cluster/store/wal/split.h"

struct side_file {
    uint64_t id;
    uint32_t gid;
    uint64_t bytes;       /* written, or being written */
    uint64_t first, last; /* the lowest and the highest entry that has pages in it; 0: none */
    uint64_t kept;        /* no entry above it is left, after truncations and resets */
    uint64_t seq;         /* the last segment that refers to it; 0: none does */
    /* The durable batch since which no entry needs it. 0: one may. */
    uint64_t freed_in;
    struct disk_file *file; /* open while it is the next or the current one */
    bool archived;          /* it has the archive's name */
    bool sole;              /* it is known to have no other link */
};

/* To be freed with g_free. */
char *side_path(const char *dir, uint64_t id, bool archived);
/* The id in a file's name; 0 if it is not a side file's. */
uint64_t side_parse_name(const char *name, bool *ret_archived);

/* These two find the file under either name, also while it is being renamed. */
NODISCARD int side_open(struct disk *d, const char *dir, uint64_t id, struct disk_file **ret);
int side_remove(struct disk *d, const char *dir, uint64_t id);

/* As split_join, but opens the file. -ERR_NOT_FOUND: it is absent. */
NODISCARD int side_read(struct disk *d, const char *dir, struct bytes stored, struct buf **ret);
/* What an error of side_read says of the file, as in "the file ...". */
const char *side_fault(int err);
