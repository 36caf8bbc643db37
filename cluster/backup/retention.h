/* SPDX-License-Identifier: Apache-2.0 */
/*
 * retention.h - which backups stay, and on which one a new backup builds so that few have to. It reads no file.
 *
 * A clock may have been wrong when a backup was taken, and may be wrong now.
 */
#pragma once

#include "cluster/backup/directory.h"
#include "cluster/base/proto/snapshot.h"

/* The base of a backup that follows `previous` at this time. It is `previous` or lies in its chain; if that is broken,
 * it is `previous`. NULL: a full backup is due. */
struct backup_file *retention_tiered_base(const struct backup_dir *s, struct backup_file *previous,
                                          uint64_t time_ns);

/* Each keeps some backups of each cluster. */
struct retention_rules {
    unsigned newest;
    uint64_t within_s;
    unsigned periods[PERIODS]; /* the first backup of so many of the last periods that have one */
};

/* The reason of a file that stays only because another builds on it. */
extern const char retention_as_base[];

/* The files that stay: struct backup_file * -> a static word for the reason. It includes all their bases. */
GHashTable *retention_keep(const struct backup_dir *s, const struct retention_rules *rules,
                           uint64_t now_ns);
/* All others, each before its base: if they are removed in this order, no file is ever left without its base. */
GPtrArray *retention_expired(const struct backup_dir *s, GHashTable *kept);
