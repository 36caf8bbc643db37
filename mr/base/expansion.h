/* SPDX-License-Identifier: Apache-2.0 */
/*
 * expansion.h - how far compressed input may expand: the key `expansion` of a job. Pure.
 *
 * Logs expand 2 to 40 times, and one that repeats a single message up to 500 times with xz. Mere newlines expand
 * 229 times with gzip -1 and 254 times with LZ4, but over 6,000 times with zstd, xz and bzip2. So no single ratio
 * tells them apart.
 */
#pragma once

#include <glib.h>
#include "mr/base/compression.h"

#define EXPANSION_FREE_BYTES GIB(10) /* of a file's text, to which no ratio applies */
#define EXPANSION_GZ_LZ4     200
#define EXPANSION_OTHERS     1000
#define EXPANSION_ANY        UINT32_MAX

#define EXPANSION_REMEDY "(if that is expected, write expansion: any)"

/* No task sees all of a file that is split. So a split that exceeds the ratio counts its text, and those of a stage
 * have EXPANSION_FREE_BYTES together. */
#define EXPANSION_COUNTER      "raftfs\toverexpanded-bytes"
#define EXPANSION_SPLITS_ERROR "compressed input expands too far " EXPANSION_REMEDY

/* own: the ratio of the spec, or 0. */
static inline uint32_t expansion_ratio(enum compression c, uint32_t own)
{
    const bool is_weak = c == COMPRESSION_GZ || c == COMPRESSION_LZ4;
    return own ? own : is_weak ? EXPANSION_GZ_LZ4 : EXPANSION_OTHERS;
}

/* packed: the bytes from which this much text has come. */
static inline bool expansion_exceeds(uint32_t ratio, uint64_t packed, uint64_t text)
{
    return ratio != EXPANSION_ANY && text / ratio > packed;
}
