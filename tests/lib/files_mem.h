/* SPDX-License-Identifier: Apache-2.0 */
/*
 * files_mem.h - the file system of cluster/store/state/files.h in memory.
 *
 * Names are durable at once. A file has its size as soon as it is written, but reads as zeros until
 * it is synced: that is the worst that a crash could leave.
 */
#pragma once

#include "cluster/store/state/files.h"

struct store_files *files_mem_create(void);
void files_mem_destroy(struct store_files *fs);
void files_mem_set_full(struct store_files *fs, bool full); /* syncs fail while it is */
/* The two directories, either of which may be absent, change places with all that is in them. */
void files_mem_exchange(struct store_files *fs, const char *a, const char *b);
