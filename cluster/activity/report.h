/* SPDX-License-Identifier: Apache-2.0 */
/*
 * report.h - what the fields of a report mean, and their bounds. Pure.
 *
 * The rows (struct activity_row) of a report do not overlap. One with a pid or a command is a process or a job.
 * One without is the rest of its user's load, or with ACTIVITY_NO_UID the rest of the mount's.
 *
 * A record (struct removed_name) names the same in uid, pid and command, as far as that is known. Its `serial`
 * is unique for its reporter, and tells a record that was sent twice. `dir` and `to_dir` are the inode numbers of
 * the directories that hold `path` and `to`, or 0. Times are in nanoseconds.
 */
#pragma once

#include "cluster/activity/path.h"
#include "cluster/base/msg.h"

#define ACTIVITY_INTERVAL_MS 5000
#define ACTIVITY_NO_UID      UINT32_MAX
#define ACTIVITY_COMMAND_MAX 64
#define ACTIVITY_NAME_MAX    256     /* of a mount's name, and of its address */
#define REMOVED_REPORT_BYTES KIB(16) /* of the records in one report */

/* These numbers are sent and stored. */
enum removed_kind {
    REMOVED_FILE = 1,
    REMOVED_DIRECTORY = 2, /* count: names below it that have no records of their own */
    REMOVED_RENAMED = 3,   /* to `to`, which it may have replaced */
    REMOVED_EXCHANGED = 4, /* with `to` */
    /* `count` names were removed or renamed somewhere below `path`, whose own inode number is `dir`. The time is
     * that of the last one. */
    REMOVED_FOLDED = 5,
};

/* The length of its encoding. */
size_t removed_name_size(const struct removed_name *r);
/* Copies its strings to `to`, for which that length is enough, and points to the copies. */
void removed_name_relocate(struct removed_name *r, uint8_t *to);
/* The same for one string. Returns the end of the copy. */
uint8_t *bytes_relocate(struct bytes *b, uint8_t *to);

/* Whether a decoded message keeps these rules. */
bool activity_report_is_valid(const struct msg_activity_report *m);
bool removed_entry_is_valid(const struct msg_removed_entry *m);
bool removed_found_is_valid(const struct msg_removed_found *m);
