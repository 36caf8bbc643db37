/* SPDX-License-Identifier: Apache-2.0 */
/*
 * sorter.h - sorts more records than fit in memory, in the order of bytes_cmp.
 *
 * What exceeds the memory goes to a temporary file of files.h as sorted runs, with two more bytes for each record. All
 * runs are merged in one pass, so no call works through the whole file, and a caller can stop between any two. Each run
 * needs a buffer of at least 16 KiB for that, and the merge begins by filling them all. With SORTER_MEMORY, they exceed
 * the memory beyond 1,024 runs. So each further run takes three times the memory, and there are fewer.
 *
 * The file has no checksums, so a bad disk can change records. Errors are those of the file, and have a text. After
 * one, the sorter can only be destroyed. It waits for the disk; one thread at a time.
 */
#pragma once

#include "cluster/base/bytes.h"
#include "cluster/base/err.h"

#define SORTER_MEMORY     MIB(16)
#define SORTER_RECORD_MAX KIB(8)

struct sorter;
struct store_files;

/* `memory` is in bytes, roughly. `dir` is not touched while the records fit. */
struct sorter *sorter_create_in(struct store_files *fs, const char *dir, size_t memory);
/* In $TMPDIR, or else /var/tmp: /tmp may be in memory. */
struct sorter *sorter_create(size_t memory);
void sorter_destroy(struct sorter *s); /* accepts NULL */
DEFINE_CLEANUP(struct sorter *, sorter_destroy)

/* Copies the record, which is not empty. Only before the first sorter_next. */
NODISCARD int sorter_add(struct sorter *s, struct bytes record, struct errmsg *msg);
/* The next record, which lives until the next call. 1: there is none. */
NODISCARD int sorter_next(struct sorter *s, struct bytes *ret, struct errmsg *msg);
