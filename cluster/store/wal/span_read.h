/* SPDX-License-Identifier: Apache-2.0 */
/*
 * span_read.h - reads the entries of one span (log_index.h) out of its segment.
 *
 * An index and a term name one entry, however often it was logged, so the reader needs no knowledge
 * of truncations: it takes the records that match. It checks the checksums of all heads on its way
 * and of the data that it takes. It uses nothing but the open files, so any thread may run it.
 */
#pragma once

#include "cluster/store/wal/log_index.h"
#include "cluster/store/wal/wal.h"

struct span_side {
    uint64_t id;
    struct disk_file *file; /* borrowed */
};

struct span_read {
    struct disk_file *file; /* borrowed */
    GArray *sides;    /* struct span_side: the side files that it may need; the caller adds them */
    bool side_absent; /* a record named another one */
    uint32_t gid;
    struct log_span span;
    GArray *entries; /* struct wal_entry, each holding its data */
};

void span_read_init(struct span_read *r, struct disk_file *file, uint32_t gid,
                    const struct log_span *span);
/* 0: `entries` has span.first .. span.last. -ERR_CORRUPT: not all of them are there.
 * -ERR_NOT_FOUND: a side file is not. -ERR_IO. */
NODISCARD int span_read_run(struct span_read *r);
void span_read_finish(struct span_read *r);
