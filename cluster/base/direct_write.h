/* SPDX-License-Identifier: Apache-2.0 */
/*
 * direct_write.h - writes whole blocks of a file past the page cache (O_DIRECT), for disk_posix.c.
 *
 * For bytes that are synced at once and hardly ever read, the page cache is a detour: it doubles the
 * processor time of a write, and takes memory from what is read. A direct write waits for the disk,
 * though, and wants aligned memory. So the bytes are gathered here, and written by the thread that
 * syncs. Where the file system refuses direct writes they go through the page cache.
 *
 * Errors are negative errnos. One thread at a time.
 */
#pragma once

#include <sys/uio.h>
#include "cluster/base/defs.h"

#define DIRECT_BLOCK      4096u
#define DIRECT_GATHER_MAX MIB(8) /* more is written at once */

/* Begins as {.fd = an open file}, which is borrowed. */
struct direct_write {
    int fd;
    bool asked;  /* for O_DIRECT */
    uint8_t *p;  /* DIRECT_GATHER_MAX bytes; NULL until the first */
    size_t n;    /* gathered */
    uint64_t at; /* where they belong */
};

/* Drops what is gathered. */
void direct_write_finish(struct direct_write *w);
/* off, and the length of all of iov, are multiples of DIRECT_BLOCK. */
NODISCARD int direct_write_add(struct direct_write *w, const struct iovec *iov, int n,
                               uint64_t off);
/* Writes what is gathered. It is durable after a sync of the file. */
NODISCARD int direct_write_out(struct direct_write *w);
