/* SPDX-License-Identifier: Apache-2.0 */
/* walk_files.h - visits the files that a command has left in a directory of the calling user. */
#pragma once

#include <sys/stat.h>
#include "cluster/base/err.h"

struct walked_file {
    const char *path; /* begins with the directory */
    const char *name; /* the rest of the path */
    const struct stat *stat;
};

/* Calls `visit` for all but directories, until it returns an error. It may move the file away:
 * directories are made writable first. A directory that is missing counts as empty. */
NODISCARD int walk_files(const char *dir, int (*visit)(void *ctx, const struct walked_file *f),
                         void *ctx, struct errmsg *msg);
