/* SPDX-License-Identifier: Apache-2.0 */
/*
 * piped_header.h - checks the first row of a piped command, if the next stage takes it for a header.
 *
 * A row with a known name is a header. Any other fails the task if it is copied from the start of the
 * command's input and has a number or a date. Otherwise it gets a warning, unless the commands or their side
 * inputs spell it out. The output itself is passed on unchanged.
 */
#pragma once

#include "mr/task/process/command.h"
#include "mr/task/task.h"

/* Like command_run with the spec's limits and `skip-bad`, and with that check where the spec has `owes_header`.
 * c: its map or its reduce. header: that of a map's input, or NULL. Errors come with the task's msg. */
NODISCARD int piped_header_run(struct task *t, const struct spec_command *c, const char *header,
                               char **env, const struct command_io *io, int *ret_status);
