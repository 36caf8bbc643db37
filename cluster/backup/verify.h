/* SPDX-License-Identifier: Apache-2.0 */
/*
 * verify.h - checks that backups can be restored, by reading them.
 *
 * Each file is read once per backup_dir, however many backups are based on it and whatever is wrong
 * with it. The result is cached in its backup_file.
 */
#pragma once

#include "cluster/backup/directory.h"

struct verify_totals {
    bool known; /* false: a part of the chain was read for another backup before */
    uint64_t keys, bytes;
};

/* Checks f and all that it builds on. Returns the newest of these files that has a fault (see its
 * `damage`), or NULL: f can be restored. A fault also calls verified_forget. ret may be NULL. */
const struct backup_file *verify_backup(const struct backup_dir *s, struct backup_file *f,
                                        struct verify_totals *ret);

/* Reads the rest of one stream, whatever it builds on, up to its first fault. Gaps are one, at
 * the end. */
NODISCARD int verify_stream(struct stream *s, struct errmsg *msg);
