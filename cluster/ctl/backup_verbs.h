/* SPDX-License-Identifier: Apache-2.0 */
/* backup_verbs.h - the forms of `raftfsctl backup`, one file each. All that return an int return an exit status. */
#pragma once

#include "cluster/backup/directory.h"
#include "cluster/base/proto/snapshot.h"
#include "cluster/ctl/ctl.h"

/* The options; 0 or NULL if one is not given. */
struct backup_args {
    gboolean full, json, trust_base, tiered, dry_run;
    char *since, *snapshot, *key_file;
    const struct backup_key *key; /* of key_file; backup_take loads it itself */
    uint64_t bytes_s, verify_every_s, keep_within_s;
    int keep, keep_periods[PERIODS];
};

int backup_take(struct ctl *ctl, const struct backup_args *g, const char *to); /* or to "-" */
int backup_list(const struct backup_args *g, const char *dir);
int backup_verify(const struct backup_args *g, const char *what); /* a directory, a file or "-" */
int backup_prune(const struct backup_args *g, const char *dir);
int backup_newkey(const char *path); /* or "-" */

/* --- backup_verify.c, for the others. `verb` is for messages. --- */

/* verify_backup, which may take hours, with a line for a person at a terminal. */
const struct backup_file *backup_verify_first(const struct backup_dir *s, struct backup_file *f);
/* Checks the settings of the backups in the set `only`, or of all if that is NULL. */
int backup_verify_settings(const char *verb, const struct backup_dir *s, GHashTable *only);
/* Names each file in which a fault was found. */
int backup_report_damage(const char *verb, const struct backup_dir *s);
/* Prints the `bad` of backup_dir_open. */
int backup_report_unreadable(const char *verb, const GPtrArray *bad);
