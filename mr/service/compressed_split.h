/* SPDX-License-Identifier: Apache-2.0 */
/*
 * compressed_split.h - finds where a compressed file can be split between map tasks: at the
 * members that parallel compressors write (mr/base/compression.h).
 */
#pragma once

#include "mr/glob.h"
#include "mr/base/compression.h"
#include "mr/spec/spec.h"

#define COMPRESSED_SPLIT_BUFFER MIB(1)

/* The offset of the first member that starts in [at, end), or `end` if none does. buf has
 * COMPRESSED_SPLIT_BUFFER bytes. 0 or a negative errno. */
NODISCARD int compressed_split_next(struct volume_file *f, enum compression p, uint64_t at,
                                    uint64_t end, uint8_t *buf, uint64_t *ret);
/* Sets `members` for the compressed files of more than `size` bytes that can be split. With
 * `detect` it also sets `compressed` and `container` for files of that size. With `binary`, any
 * binary file counts as a container. */
void compressed_split_probe(struct volume *v, const struct volume_caller *who, uint64_t size,
                            bool detect, bool binary, GArray *files);
/* -ERR_CONFIG: a file that is compressed, by its name, is empty, would be decompressed twice, or would reach
 * a filter of lines as it is. */
NODISCARD int compressed_split_check(const struct spec *s, const GArray *files, struct errmsg *msg);
