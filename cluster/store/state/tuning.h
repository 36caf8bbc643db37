/* SPDX-License-Identifier: Apache-2.0 */
/*
 * tuning.h - the settings that depend on how much is stored. Pure functions; rocks.h applies them.
 *
 * All sizes are bytes. Each setting grows with the size and has an upper limit, so that a node with
 * 10 TB in three stores needs less than 2 GB of memory. Below TUNING_LARGE nothing changes.
 */
#pragma once

#include "cluster/base/err.h"

#define TUNING_LARGE GIB(32)

struct store_size {
    uint64_t tables, blobs; /* files on disk, garbage included */
};

/* Of one store. These change in few steps, because RocksDB writes a file for each change. */
struct store_tuning {
    uint64_t flush_bytes; /* of log between flushes, at least; 0: the owner decides */
    uint64_t memtable_bytes, blob_file_bytes;
    unsigned open_files;
};

/* Of what all stores of a process share. */
struct process_tuning {
    uint64_t cache_bytes;
    unsigned compaction_threads;
};

/* descriptors: how many files the process may have open. */
struct store_tuning tuning_of_store(struct store_size size, uint64_t descriptors);
struct process_tuning tuning_of_process(struct store_size all);
/* The space to keep free for flushes and garbage collection: 1 % of the disk. It is less while the
 * stores take a small part of the disk, which then mostly serves other purposes. */
uint64_t tuning_reserve(uint64_t disk_bytes, uint64_t stored_bytes);
