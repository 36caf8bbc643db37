/* SPDX-License-Identifier: Apache-2.0 */
/* backup_take.h - takes a backup, into a directory or to standard output. */
#pragma once

#include "cluster/backup/directory.h"
#include "cluster/ctl/ctl.h"

/* The options of `raftfsctl backup`; 0 or NULL if one is not given. */
struct backup_args {
    gboolean full, json, trust_base;
    char *since, *snapshot;
    uint64_t bytes_s, verify_every_s, keep_within_s;
    int keep;
};

/* to: a directory, or "-". Returns the exit status. */
int backup_take(struct ctl *ctl, const struct backup_args *g, const char *to);

/* verify_backup, which may take hours, with a line for a person at a terminal. */
const struct backup_file *backup_verify_first(const struct backup_dir *s, struct backup_file *f);
