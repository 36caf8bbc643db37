/* SPDX-License-Identifier: Apache-2.0 */
/* last_column.h - which columns of its input a shell command can depend on, where its text proves that. Pure. */
#pragma once

#include <limits.h>

#define LAST_COLUMN_UNKNOWN UINT_MAX

/* The last column, from 1, whose place matters to the command: 3 for `cut -d, -f1,3 | sort`, and 0 for `wc -l`.
 * Only the simplest uses of cut, awk, grep and wc are known. is_result: nothing else reads what it prints. */
unsigned last_column_of(const char *command, char sep, bool is_result);
