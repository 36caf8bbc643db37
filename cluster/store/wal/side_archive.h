/* SPDX-License-Identifier: Apache-2.0 */
/*
 * side_archive.h - the side files of the archive (archive.h), which decides what comes and goes.
 *
 * Each group's files are a queue, oldest first. The functions only add background jobs; the caller runs them.
 * Threads: the log's.
 */
#pragma once

#include "cluster/store/wal/background_jobs.h"

struct side_archive {
    struct background_jobs *jobs; /* borrowed */
    GPtrArray *groups;            /* GQueue of struct side_file; none is empty */
    uint64_t bytes;
    uint64_t sole_bytes; /* of the files that are known to have no other link */
    guint look_from;     /* counts through all files */
};

void side_archive_init(struct side_archive *a, struct background_jobs *jobs);
void side_archive_finish(struct side_archive *a);

/* Takes a closed file, and gives it the archive's name unless it has that. */
void side_archive_add(struct side_archive *a, struct side_file *f);
/* The oldest file of the i-th group. NULL: there are no more groups. */
const struct side_file *side_archive_head(const struct side_archive *a, guint i);
/* The oldest of these, by its last segment. NULL: the archive has no file. */
const struct side_file *side_archive_oldest(const struct side_archive *a);
/* Gives a file that one of these two has returned to the caller. */
struct side_file *side_archive_pop(struct side_archive *a, const struct side_file *head);
/* Counts the links of some files again. Repeated calls reach them all. */
void side_archive_look(struct side_archive *a);
