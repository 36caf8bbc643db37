/* SPDX-License-Identifier: Apache-2.0 */
/*
 * printed_header.h - checks that a command under `feed: files` prints one header row, in the form that
 * the spec names. Rows have no line end. Errors are -ERR_FORMAT, fatal, and come with the task's msg.
 */
#pragma once

#include "mr/task/io/in_files.h"

/* The first row that the command prints, also without `header`. */
NODISCARD int printed_header_check_first(const struct in_files *files, struct bytes row);
/* Any later one. */
NODISCARD int printed_header_check_next(const struct in_files *files, struct bytes header,
                                        struct bytes row);
