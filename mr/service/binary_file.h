/* SPDX-License-Identifier: Apache-2.0 */
/*
 * binary_file.h - finds out whether a stored file is binary (mr/base/binary.h). Blocks.
 *
 * Only the plan keeps such a file whole. A worker reads any part of a file as lines, so no byte is lost or
 * repeated if nodes of different releases, or two updates of a job, judge a file differently.
 */
#pragma once

#include "fs/volume.h"
#include "mr/base/binary.h"

/* Judges the first `size` bytes. 0 or a negative errno. */
NODISCARD int binary_file_detect(struct volume_file *file, uint64_t size, bool *ret);
