/* SPDX-License-Identifier: Apache-2.0 */
/* line_index.h - finds where the lines of the input end, so that `each: line` is planned by lines. */
#pragma once

#include "mr/glob.h"

/* Consecutive lines that stay in one task. It begins where the one before it ends. */
struct line_group {
    uint64_t end;
    uint32_t lines;
};

/* Reads the files, and sets their `groups`, in the arena. The first groups have one line, and later
 * ones more, so memory grows with the logarithm of the lines. A file that is compressed, is UTF-16
 * or cannot be read gets none: its task deals with that. mark: what ends a line. */
void line_index_build(struct volume *v, const struct volume_caller *who, char mark, GArray *files,
                      struct arena *a);
