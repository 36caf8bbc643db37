/* SPDX-License-Identifier: Apache-2.0 */
/*
 * op_stats.h - latency histograms of the kernel's requests, and counts of the bytes read and written.
 *
 * A process serves one mount, so there is one global set. Any thread; lock-free.
 */
#pragma once

#include "cluster/http/exposition.h"

struct fuse_in_header;

/* Call these when the thread has read a request, and around its reply. Only the first op_stats_end counts,
 * and none for a request without a reply. */
void op_stats_begin(const struct fuse_in_header *request);
void op_stats_end(void);
/* Before a READ or WRITE is answered with so many bytes. */
void op_stats_count_read(size_t bytes);
void op_stats_count_written(size_t bytes);
void op_stats_write(struct exposition *e);
