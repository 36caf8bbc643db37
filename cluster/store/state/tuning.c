/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/store/state/tuning.h"

#define OPEN_FILES_MIN 256u
#define OPEN_FILES_MAX 8192u
/* One store takes at most this part of the descriptors: there are other stores, and connections. */
#define DESCRIPTORS_PART 16
#define CACHE_MIN        MIB(32)
#define CACHE_MAX        MIB(512)

static unsigned open_files(uint64_t bytes, uint64_t descriptors)
{
    unsigned n = OPEN_FILES_MIN;
    for (uint64_t from = TUNING_LARGE; bytes >= from; from *= 2) {
        if (n == OPEN_FILES_MAX || 2 * (uint64_t)n > descriptors / DESCRIPTORS_PART)
            break;
        n *= 2;
    }
    return n;
}

/* Each flush makes a blob file, and the cost of a flush grows with the number of files. Memtable and
 * blob file are a little larger than a flush, so that it needs one of each. */
struct store_tuning tuning_of_store(struct store_size size, uint64_t descriptors)
{
    uint64_t bytes = size.tables + size.blobs;
    struct store_tuning t = {
        .memtable_bytes = MIB(32),
        .blob_file_bytes = MIB(20),
        .open_files = open_files(bytes, descriptors),
    };
    if (bytes >= TUNING_LARGE) {
        t.flush_bytes = bytes >= 2 * TUNING_LARGE ? MIB(64) : MIB(32);
        t.memtable_bytes = t.blob_file_bytes = t.flush_bytes / 4 * 5;
    }
    return t;
}

/* The cache must hold all filters and indexes, or most gets read one. These take 21 MB for each TiB
 * of blobs of 64 KiB, a good twice that for page files, whose blocks have two rows each, and about a
 * thousandth of tables with small values. */
struct process_tuning tuning_of_process(struct store_size all)
{
    uint64_t cache = all.blobs / (GIB(1024) / MIB(48)) + all.tables / 512;
    return (struct process_tuning){
        .cache_bytes = CLAMP(cache, CACHE_MIN, CACHE_MAX),
        .compaction_threads = all.tables + all.blobs >= 4 * TUNING_LARGE ? 2 : 1,
    };
}

uint64_t tuning_reserve(uint64_t disk_bytes, uint64_t stored_bytes)
{
    return stored_bytes < TUNING_LARGE ? 0 : MIN(disk_bytes / 100, stored_bytes / 50);
}
