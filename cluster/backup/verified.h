/* SPDX-License-Identifier: Apache-2.0 */
/*
 * verified.h - the file `verified` in a directory of backups, which says for each cluster which backup last passed
 * verification, and when.
 *
 * The file only saves work: without it everything is verified. So one that cannot be read
 * counts as absent. Times are seconds since 1970.
 */
#pragma once

#include "cluster/backup/directory.h"

/* True if f, or a backup that it builds on, has passed less than within_s ago. A time in the future does not count. */
bool verified_recently(const struct backup_dir *s, const struct backup_file *f, uint64_t within_s,
                       uint64_t now_s);
/* With the lock held: f and all that it builds on have passed a verification that began at began_s. */
NODISCARD int verified_note(const struct backup_dir *s, const struct backup_file *f,
                            uint64_t began_s, struct errmsg *msg);
/* Call it after finding damage in dir; it needs no lock. Another program's file of that name stays. */
void verified_forget(const char *dir);
