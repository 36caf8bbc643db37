/* SPDX-License-Identifier: Apache-2.0 */
/*
 * printed_header.h - checks that a command prints one header row, in the form that the spec names.
 * Rows have no line end. Errors are -ERR_FORMAT, fatal, and come with the task's msg.
 */
#pragma once

#include "mr/task/io/in_files.h"
#include "mr/task/process/copied_rows.h"

/* Is the field a number, a date or a time? */
bool printed_header_is_number(const char *field);
/* Does the row have a name of the spec, or of the input's `headers` (of char *)? */
bool printed_header_has_name(const struct spec *s, const GPtrArray *headers, struct bytes row);
/* One that has none must not be copied from the n texts that the command got. */
bool printed_header_is_copied(const struct spec *s, bool is_map, const struct first_rows *rows,
                              const struct bytes *texts, unsigned n);
NODISCARD int printed_header_refuse_copied(struct task *t, struct bytes row);
/* For the header of the result, which `out-columns` may replace. */
NODISCARD int printed_header_check_width(struct task *t, struct bytes row);

/* With `feed: files`: the first row that the command prints, also without `header`. */
NODISCARD int printed_header_check_first(const struct in_files *files, struct bytes row);
/* Any later one. */
NODISCARD int printed_header_check_next(const struct in_files *files, struct bytes header,
                                        struct bytes row);
