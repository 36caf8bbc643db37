/* SPDX-License-Identifier: Apache-2.0 */
/*
 * skip.h - leaves out the records at which a map or a reduce fails, as far as `skip-bad` allows.
 *
 * A built-in knows the record that it cannot use (skipper.h). A command only dies. So its whole input is
 * kept in a file, and if it fails, it runs again with halves of it, and halves of those, until it has
 * failed with one record alone. All that happens within one attempt, which is then as good as any other:
 * only the run with all records but the bad ones gives output, files, lines on stderr, and counters.
 */
#pragma once

#include "mr/task/io/in_files.h"
#include "mr/task/process/command.h"
#include "mr/task/process/skipper.h"
#include "mr/task/task.h"

/* Notes that a record is left out. at: where it begins in the text of the present file or partition, or
 * PLACE_UNKNOWN. An error with the task's msg: there are too many. */
NODISCARD int skip_record(struct task *t, const struct record *r, uint64_t at, const char *why);
/* The same for one that counts n times. */
NODISCARD int skip_records(struct task *t, const struct record *r, unsigned n, uint64_t at,
                           const char *why);
/* The same for an item of `each`. offset: in its file, or PLACE_UNKNOWN. */
NODISCARD int skip_item(struct task *t, const char *path, uint64_t offset, const char *why,
                        struct bytes detail);
/* Counts n further ones at the places that were noted already. */
NODISCARD int skip_more(struct task *t, unsigned n, const char *why);

/* As command_run_from, for the only file in in/, which is one record. */
NODISCARD int skip_run_on_file(const struct in_files *files, int empty, char **env,
                               const struct command_io *io, int *ret_status);
/* As command_run, but without bad records. */
NODISCARD int skip_run_command(struct task *t, const char *text, char **env,
                               const struct command_limits *limits, const struct command_io *io,
                               int *ret_status);
