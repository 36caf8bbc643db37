/* SPDX-License-Identifier: Apache-2.0 */
/* logged_entries.h - where the data of entries lies in a closed log, for tests that damage it. */
#pragma once

#include "cluster/base/disk.h"
#include "cluster/store/wal/split.h"

struct logged_entry {
    uint32_t gid;
    uint64_t index;
    uint64_t batch;
    uint64_t seq, offset, bytes; /* the segment, and the data in it */
    struct split_place place;    /* of its pages, if they are in a side file */
    bool flushed;                /* it is at or below its group's start */
};

/* Returns a struct logged_entry for each entry that has data, in the order of the log. The last batch
 * is left out, because damage there looks like a torn tail. Empty if the log is damaged or cannot be
 * read. The caller frees it. */
GArray *logged_entries(struct disk *disk, const char *dir);
