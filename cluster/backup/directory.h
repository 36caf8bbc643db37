/* SPDX-License-Identifier: Apache-2.0 */
/*
 * directory.h - a directory of backups, one file each.
 *
 * A file is named after its point in time and its kind: 2026-11-22T074715.123Z.full, or .part for
 * an incremental backup. It is called `unfinished` while it is written, so a file with a regular
 * name was complete at one time. Files may be renamed and copied: only their headers say which
 * backup is the base of which.
 */
#pragma once

#include "cluster/backup/chain.h"

/* A backup with a later time than this is *in the future*. The cluster's clock dates it, and that may be ahead of ours. */
static inline uint64_t backup_horizon(uint64_t now_ns)
{
    return now_ns + 24 * 3600 * UINT64_C(1000000000);
}

struct backup_file {
    char *name; /* relative to the directory */
    uint64_t bytes;
    bool cut;      /* truncated: its end is missing */
    bool has_gaps; /* stream.h; it is never a base */
    bool misdated; /* it is in the future, and one that is not has a later state of its cluster */
    bool checked;  /* verify.h has run, and has set damage */
    char *damage;  /* the first error, with the file's path; NULL: none */
    struct backup_head head;
};

/* It orders the states of a cluster without a clock. */
uint64_t backup_writes(const struct backup_file *f);

struct backup_dir {
    char *dir;
    GPtrArray *files;             /* struct backup_file, oldest first */
    const struct backup_key *key; /* borrowed; NULL: none */
    bool any_key;                 /* of backup_dir_open_heads */
    GPtrArray *misfits; /* char *: why a backup does not fit the key; it is not in `files` */
    int fd, lock;       /* the directory and its lock file; or -1 */
};

/* Durably creates the directory (mode 0700) and its parents. It may exist already. */
NODISCARD int backup_dir_make(const char *dir, struct errmsg *msg);
/* Reads the headers of all backups in dir, and ignores other files. For a file that is named like a
 * backup but has a damaged header, "NAME: reason" is added to `bad` (of char *; may be NULL).
 * `key` may be NULL, and outlives the result. */
NODISCARD int backup_dir_open(const char *dir, const struct backup_key *key, GPtrArray *bad,
                              struct backup_dir **ret, struct errmsg *msg);
/* The same for backups with any key or none. Nothing is authenticated, so it is only good for a list. */
NODISCARD int backup_dir_open_heads(const char *dir, GPtrArray *bad, struct backup_dir **ret,
                                    struct errmsg *msg);
/* -ERR_CONFIG: there are misfits, and msg names the last one. */
NODISCARD int backup_dir_check_key(const struct backup_dir *s, struct errmsg *msg);
void backup_dir_close(struct backup_dir *s);
DEFINE_CLEANUP(struct backup_dir *, backup_dir_close)
/* Excludes other writers until backup_dir_close, then rereads the directory. This invalidates
 * all backup_file pointers. -ERR_LOCKED: msg names the process that holds the lock.
 * -ERR_CONFIG: there are misfits, so nothing may be added or removed. */
NODISCARD int backup_dir_lock(struct backup_dir *s, struct errmsg *msg);

/* Treats truncated files and those with gaps as complete from now on: for a restore that skips damage. */
void backup_dir_accept_cut(struct backup_dir *s);

/* The newest complete backup with this name prefix (NULL: any) and of this cluster (0: any).
 * A misdated one is the last resort. */
struct backup_file *backup_dir_newest(const struct backup_dir *s, const char *name,
                                      uint64_t cluster);
bool backup_dir_has_several_clusters(const struct backup_dir *s);
/* True if neither f nor what it builds on has a key. False if one of them cannot be read. */
bool backup_dir_has_no_keys(const struct backup_dir *s, const struct backup_file *f);
/* The base of an incremental backup. NULL: the base is missing, or f is a full backup. */
struct backup_file *backup_dir_base(const struct backup_dir *s, const struct backup_file *f);
/* The number of files that a restore of f reads; 0: one of them is missing. */
unsigned backup_dir_depth(const struct backup_dir *s, const struct backup_file *f);
/* Does `prune` keep f for its own sake? It keeps the newest `keep` backups of each cluster. Those with gaps do
 * not count; of them only the newest stays, until that many without gaps have followed it.
 * Backups after until_ns are ignored. */
bool backup_dir_is_recent(const struct backup_dir *s, const struct backup_file *f, unsigned keep,
                          uint64_t until_ns);
/* True if f is the base of a complete backup, and so is read together with that one. */
bool backup_dir_is_base(const struct backup_dir *s, const struct backup_file *f);
NODISCARD int backup_dir_chain(const struct backup_dir *s, const struct backup_file *f,
                               struct chain **ret, struct errmsg *msg);

char *backup_dir_name(const struct backup_head *h); /* that a new backup gets; g_free it */
/* With the lock held: begin creates an empty file; end makes it durable under its final name. */
NODISCARD int backup_dir_begin(struct backup_dir *s, int *ret_fd, struct errmsg *msg);
NODISCARD int backup_dir_end(struct backup_dir *s, int fd, const struct backup_head *h,
                             char **ret_name, struct errmsg *msg);
void backup_dir_abort(struct backup_dir *s); /* deletes the unfinished file */
NODISCARD int backup_dir_remove(struct backup_dir *s, const struct backup_file *f,
                                struct errmsg *msg);
