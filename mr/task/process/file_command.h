/* SPDX-License-Identifier: Apache-2.0 */
/*
 * file_command.h - runs a command on the files in in/ (in_files.h), and takes what it prints.
 *
 * With `header`, its first row is no record. That row goes to the worker, and begins the task's part of
 * the result if `out-header` asks for one.
 */
#pragma once

#include "mr/task/builtin/builtin.h"
#include "mr/task/io/in_files.h"

/* Without files it does nothing. Records go to `out`, whose lines the caller flushes. Errors come with
 * the task's msg. */
NODISCARD int file_command_run(const struct in_files *files, bool is_map, struct map_out *out);

/* Tells the worker the header row of this task's output, which has no line end. At most once. */
NODISCARD int file_command_send_header(struct task *t, struct bytes row);

/* Returns the descriptor of an empty file, whose access time shows whether a command has tried to read it. */
NODISCARD int file_command_create_stdin(struct errmsg *msg);
bool file_command_has_read_stdin(int fd);
