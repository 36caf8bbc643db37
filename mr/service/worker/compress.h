/* SPDX-License-Identifier: Apache-2.0 */
/*
 * compress.h - compresses the output of a job, as `out-format` says.
 *
 * The worker does this while it stores a task's output, so commands need not know. Each stream,
 * even an empty one, becomes one file that zcat or zstdcat can read.
 */
#pragma once

#include "cluster/base/err.h"
#include "mr/base/compression.h"

struct compressor;
/* how: COMPRESSION_GZ or COMPRESSION_ZST. `put` receives the compressed bytes. */
struct compressor *compressor_create(enum compression how,
                                     void (*put)(void *ctx, const uint8_t *p, size_t n), void *ctx);
void compressor_write(struct compressor *k, const uint8_t *p, size_t n);
/* Passes on enough to read back all that was written. */
void compressor_flush(struct compressor *k);
/* Flushes the stream and frees the compressor. */
void compressor_close(struct compressor *k);

/* Reads such a stream back. `put` receives the original bytes. */
struct expander;
struct expander *expander_create(enum compression how,
                                 void (*put)(void *ctx, const uint8_t *p, size_t n), void *ctx);
/* 1: the stream has ended, and its checksum is right. 0: more must follow. -ERR_CORRUPT. */
NODISCARD int expander_write(struct expander *x, const uint8_t *p, size_t n);
void expander_destroy(struct expander *x); /* accepts NULL */
