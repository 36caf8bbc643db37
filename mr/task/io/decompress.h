/* SPDX-License-Identifier: Apache-2.0 */
/*
 * decompress.h - streaming decompression of input files: gzip, zstd, bzip2, xz and LZ4.
 *
 *   u = decompressor_create(&source);
 *   while ((rc = decompressor_read(u, p, n, &got, &msg)) > 0)
 *       p[0, got) is the next piece
 *
 * Concatenated members, frames or streams are read as one, as zcat does. A file in another
 * format, a corrupt file and a truncated file are errors that name the file, so partial contents
 * are never taken for the whole. Memory is bounded, whatever window the file asks for.
 *
 * Within that bound a file is accepted if the format's own tool reads it without a warning, and
 * so are zeros after bzip2 data. Other trailing data is an error, for it may be a member with a
 * damaged header.
 */
#pragma once

#include "cluster/base/bytes.h"
#include "cluster/base/err.h"
#include "mr/base/compression.h"

#define DECOMPRESS_WINDOW_MAX MIB(128) /* enough for `xz -9` and `zstd --long` */

struct decompress_source {
    enum compression compression; /* not COMPRESSION_NONE */
    const char *path;             /* for errors; borrowed */
    bool sample;                  /* the data may be cut off anywhere */
    bool mid_file;                /* not the start of the file, so it may be empty */
    /* More of the file: 1 and bytes borrowed until the next call, 0 at its end, or an error. */
    int (*next)(void *ctx, struct bytes *ret);
    void *ctx;
};

struct decompressor;
struct decompressor *decompressor_create(const struct decompress_source *s);
void decompressor_destroy(struct decompressor *u);
/* 1: *ret_n bytes, from 1 to n; 0: end of data. -ERR_CORRUPT, -ERR_FORMAT or -ERR_TOO_BIG (the
 * window is too large) with msg, or an error of `next`. */
NODISCARD int decompressor_read(struct decompressor *u, uint8_t *p, size_t n, size_t *ret_n,
                                struct errmsg *msg);
/* Continues after the end of data, when `next` has more. */
void decompressor_resume(struct decompressor *u);
