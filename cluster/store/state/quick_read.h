/* SPDX-License-Identifier: Apache-2.0 */
/*
 * quick_read.h - reads what the page cache has, or what a fast disk delivers in a moment.
 *
 * A read that must not wait and misses the page cache still starts the disk. Flash has a small read ready sooner than
 * another thread could take it over and hand it back. So the read is repeated for up to QUICK_READ_NS, as long as that
 * usually succeeds (cluster/base/net/busy_poll.h). A disk that hangs holds the caller for at most that long.
 *
 * A thread that spins starts no other reads. So it does not spin for more than a third of its time, as when misses
 * follow each other closely. The disk is then better used with many reads at a time.
 */
#pragma once

#include <sys/types.h>
#include "cluster/base/net/busy_poll.h"

#define QUICK_READ_NS    UINT64_C(150000)
#define QUICK_READ_BYTES KIB(32) /* a larger read is not repeated */

/* What one thread has seen of the disk. Initialize it with zeroes. */
struct quick_reader {
    struct busy_poll polling;
    uint64_t missed_ns; /* when it was done with the last miss */
    uint64_t took_ns;   /* for the last miss that the disk made good in time */
};

/* As preadv2(2) with RWF_NOWAIT: a short count or EAGAIN means that the rest is not there yet. */
ssize_t quick_read(struct quick_reader *r, int fd, void *p, size_t n, uint64_t offset);
