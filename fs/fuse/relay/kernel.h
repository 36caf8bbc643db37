/* SPDX-License-Identifier: Apache-2.0 */
/*
 * kernel.h - what a guest's mount must know of the kernel's requests, which it passes on.
 */
#pragma once

#include "cluster/base/bytes.h"
#include "fs/guest/protocol.h"

#define KERNEL_WRITE_MAX   GUEST_IO_MAX
#define KERNEL_REQUEST_MAX (KERNEL_WRITE_MAX + KIB(8)) /* with headers and names */

#ifndef FUSE_DIRECT_IO_ALLOW_MMAP /* Linux 6.6: it can map files that it reads past its page cache */
#define FUSE_DIRECT_IO_ALLOW_MMAP (1ULL << 36)
#endif

/* Answers the first request, n bytes. 0 or an errno: EPROTONOSUPPORT for a kernel before Linux 5.4.
 * checks: as for relay_greet. */
NODISCARD int kernel_greet(int device, const struct fuse_in_header *h, size_t n, bool checks,
                           unsigned readahead_kib, uint64_t *ret_flags);
/* Writes a node's answer to request h; false: the kernel does not take it. open_flags: FOPEN_ flags to add, if it opens
 * a file. */
bool kernel_answer(int device, const struct fuse_in_header *h, struct bytes answer,
                   uint32_t open_flags);

/* Gives a request the form that nodes of all architectures understand. */
void kernel_encode(struct fuse_in_header *h);
void kernel_shorten_setxattr(struct fuse_in_header *h); /* changes h->len */
/* So many pages may one request have: the kernel bounds a READ by nothing else. */
uint16_t kernel_pages_max(size_t page_size);

/* Answers with an errno. */
void kernel_refuse(int device, uint64_t unique, int error);
/* Whether a node's answer has a header, and one that belongs to the request. */
bool kernel_answer_fits(const struct fuse_in_header *h, struct bytes answer);
/* Of one that does: its errno; the file that it opens, or 0. */
int kernel_error_of(struct bytes answer);
uint64_t kernel_opened_by(const struct fuse_in_header *h, struct bytes answer);
uint64_t kernel_handle_opened(const struct fuse_in_header *h, struct bytes answer); /* or 0 */
uint32_t kernel_stamp_opened(const struct fuse_in_header *h, struct bytes answer);  /* or 0 */

/* Of a request that opens a file. */
int kernel_access_mode(const struct fuse_in_header *h);
struct inode_size {
    uint64_t ino, size;
};
/* What an answer to LOOKUP, GETATTR or STATX shows. Zeroed for any other, even an empty one. */
struct inode_size kernel_size_shown(const struct fuse_in_header *h, struct bytes answer);
/* The count in an answer to READ or WRITE; -1 for an error or an empty one. */
int64_t kernel_bytes_done(const struct fuse_in_header *h, struct bytes answer);
/* It reads into the page cache. */
bool kernel_fills_cache(const struct fuse_in_header *h);
/* Whether it is safe to repeat. A RELEASE or an unlock must be repeated, or its lock would stay held. */
bool kernel_may_repeat(const struct fuse_in_header *h);
/* The kernel sends flock(LOCK_UN) as SETLKW, too. It waits for nobody, and no signal may end it early. */
bool kernel_waits_for_lock(const struct fuse_in_header *h);
/* Neither the request nor its answer takes 64 KiB. */
bool kernel_asks_small(const struct fuse_in_header *h);
