/* SPDX-License-Identifier: Apache-2.0 */
/*
 * dir.h - whole directories of a store on the real disk: remove, replace, make durable.
 *
 * All are durable when they return 0. A crash in between leaves what was there before or after,
 * plus leftovers `<dir>.gone` and `<dir>.old` that dir_heal clears away: call it before opening
 * dir. Errors are codes of err.h.
 */
#pragma once

#include "cluster/base/bytes.h"
#include "cluster/base/err.h"

struct store_files;

/* The names of the files that a store must be able to read. */
#define STORE_FILES_PATTERN "^(FORMAT|CURRENT|MANIFEST-[0-9]+)$|[.](sst|blob|pages)$"

NODISCARD int dir_make(const char *dir); /* with its name; an existing one is fine */
NODISCARD int dir_heal(const char *dir);
/* True only if it is certain that there is no such directory, and none that dir_heal would bring back. */
bool dir_is_absent(struct store_files *fs, const char *dir);
NODISCARD int dir_remove(const char *dir); /* with all in it; absent is fine */
/* `from` gets the name `to`; what had it, if anything, gets the name `from`. */
NODISCARD int dir_replace(const char *from, const char *to);
/* Regular files in dir, sorted by name: char *, freed with the array. */
NODISCARD int dir_files(const char *dir, GPtrArray **ret);
/* Names a file in dir that this process has no permission to read, and whose name matches the regular
 * expression. Returns only errors of lack.h: whoever opens the files meets the others. */
NODISCARD int dir_check_readable(const char *dir, const char *pattern, struct errmsg *msg);
/* A small file, written beside and renamed. */
NODISCARD int dir_write_file(const char *dir, const char *name, struct bytes text);
