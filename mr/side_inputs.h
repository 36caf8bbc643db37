/* SPDX-License-Identifier: Apache-2.0 */
/*
 * side_inputs.h - side inputs: the scripts, tables and libraries (key `files`) that every task
 * of a job finds in its working directory.
 *
 * The coordinator resolves them when it plans the job, and stores them under key_side as
 * whole-file splits, in the order of spec->files. This pins them like the inputs, so all tasks
 * get the same bytes. `ino` 0 means that the file does not exist, which is only allowed for a
 * path taken from a command.
 * Errors are the codes of err.h.
 */
#pragma once

#include "fs/volume.h"
#include "mr/schema.h"
#include "mr/spec/spec.h"

#define SIDE_INPUT_BYTES_MAX GIB(1) /* for all files of a job; each node caches them */

/* Resolves and pins `files` (of struct spec_file). *ret has one item for each, in the arena.
 * -ERR_CONFIG with a message that names the file and the fix; the volume's errors are converted. */
NODISCARD int side_inputs_find(struct volume *v, const struct volume_caller *who,
                               const GPtrArray *files, struct arena *a, struct split_record **ret,
                               struct errmsg *msg);

/* Commands can also reach files through a mount on their node, and those are not pinned. This looks for one that the
 * map names and that has changed after `since_ns`. Each node may have its own mount point, so a path means its longest
 * ending that is a file here. 1: *ret is that ending, in the arena. Otherwise 0 or the volume's error as a code of err.h. */
NODISCARD int side_inputs_find_unpinned_change(struct volume *v, const struct volume_caller *who,
                                               const struct spec *spec, uint64_t since_ns,
                                               struct arena *a, const char **ret);

/* The path in the volume that the user probably meant: `path` itself, or `path` without a
 * leading mount point, as in /mnt/kv/a/m.py. Points into `path`. NULL if `who` can read no such
 * file. */
const char *side_input_path(struct volume *v, const struct volume_caller *who, const char *path);
