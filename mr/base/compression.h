/* SPDX-License-Identifier: Apache-2.0 */
/*
 * compression.h - the compression formats, their file name suffixes and their signatures. Pure.
 *
 * Compressed input is sent to the task unchanged and decompressed there (mr/task/io/decompress.h),
 * so untrusted data is never parsed with the privileges of a node.
 */
#pragma once

#include "cluster/base/bytes.h"

enum compression {
    COMPRESSION_NONE,
    COMPRESSION_GZ,
    COMPRESSION_ZST,
    COMPRESSION_BZ2,
    COMPRESSION_XZ,
    COMPRESSION_LZ4
};

/* By the suffix: .gz, .zst, .bz2, .xz, .lz4. */
enum compression compression_of(struct bytes path);
/* By the first COMPRESSION_MARK bytes of a file, or all of a shorter one. */
enum compression compression_detect(struct bytes head);
/* ".gz" and so on; "" for COMPRESSION_NONE. */
const char *compression_suffix(enum compression p);

/* bgzip, pzstd and pbzip2 write many independent members, so that a file can be read in
 * parallel. Returns the offset of the first member in b, or b.n. It matches signatures that are
 * too long to occur by chance, and does not find members that other tools have concatenated. */
size_t compression_find_member(enum compression p, struct bytes b);
#define COMPRESSION_MARK 16 /* length of the longest signature */
