/* SPDX-License-Identifier: Apache-2.0 */
/*
 * mount_table.h - a table in the format of fstab(5), which /proc/mounts has too. libmount reads its
 * escapes and options. Unlike a libmnt_table, it keeps every byte that it was not asked to change, and never
 * looks at a mount point, which may hang.
 *
 * A table is a GPtrArray that owns one struct mount_line for each line. Any thread.
 */
#pragma once

#include "cluster/base/err.h"

#define MOUNT_FSTAB "/etc/fstab"
#define MOUNT_TYPE  "fuse.raftfs"

/* The fields are unescaped. Those that are missing, and all of a comment, are empty. */
struct mount_line {
    char *program; /* of a FUSE filesystem, from `fuse.PROGRAM` or `PROGRAM#SOURCE`; else empty */
    char *source, *target; /* absolute paths have no needless slashes */
    GString *options;
    GString *text;                /* as in the file, without the newline */
    size_t type_end, options_end; /* in the text */
};

GPtrArray *mount_table_parse(const char *text);
/* A missing file is an empty table. -ERR_IO. */
NODISCARD int mount_table_read(const char *path, GPtrArray **ret, struct errmsg *msg);
char *mount_table_format(const GPtrArray *table); /* g_free it */

/* The last line for this mount point, or NULL. */
struct mount_line *mount_table_find(const GPtrArray *table, const char *target);
/* Is that line one of raftfs? */
bool mount_table_has_raftfs(const GPtrArray *table, const char *target);
/* The line whose files `line` binds; NULL if there is none, or if it is no bind mount. */
struct mount_line *mount_table_bound(const GPtrArray *fstab, const struct mount_line *line);
/* The line of the cluster that `line` mounts or binds, or NULL. Private stores and backups are none. */
const struct mount_line *mount_table_cluster(const GPtrArray *fstab, const struct mount_line *line);

/* Does mount(8) ignore it, because its fifth or sixth field is not a number? */
bool mount_line_is_malformed(const struct mount_line *line);
/* In any form that mount(8) accepts. cluster/install/generator.sh has the same rule. */
bool mount_line_is_raftfs(const struct mount_line *line);
/* The configuration file of the cluster that it mounts, or NULL; g_free it. */
char *mount_line_conf(const struct mount_line *line);
/* May users mount it? That implies nosuid and nodev. */
bool mount_line_is_for_users(const struct mount_line *line);
bool mount_line_has(const struct mount_line *line,
                    const char *option); /* with or without a value */
/* Does `line`, or one that it binds, ask for `option`, which is "suid" or "dev"? */
bool mount_table_allows(const GPtrArray *fstab, const struct mount_line *line, const char *option);
/* Adds nosuid and nodev to a line that would allow them without asking. Has it changed? */
bool mount_table_restrict(const GPtrArray *fstab, struct mount_line *line);
/* May it need them, although it is not recognised, as with a wrapper script? `is_mounted`: its target has a raftfs. */
bool mount_table_is_doubtful(const GPtrArray *fstab, const struct mount_line *line,
                             bool is_mounted);
/* Does it get a unit that retries it? cluster/install/generator.sh has the same rule. */
bool mount_line_has_retries(const struct mount_line *line);
/* Is it retried from the boot on? Not if x-systemd.wanted-by or required-by leave that to units that may never start. */
bool mount_line_is_retried(const struct mount_line *line);
