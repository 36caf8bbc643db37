/* SPDX-License-Identifier: Apache-2.0 */
/*
 * backlog.h - one mount's records until they are reported, in bounded memory. Not thread safe.
 *
 * Each user has a queue and a daily allowance, so one user's million removals hide nobody else's. A record that
 * exceeds either is *folded* with the others of its command into their common directory. Nothing is dropped.
 * The record of a directory replaces those of the names below it that the same process has removed.
 */
#pragma once

#include "cluster/activity/report.h"

#define BACKLOG_USERS       64       /* further ones share a queue */
#define BACKLOG_DAILY_BYTES KIB(256) /* of a user's records; it refills evenly */
#define BACKLOG_FOLD_S      60       /* between the reports of a user's folded records */

struct backlog;

struct backlog *backlog_create(void);
void backlog_destroy(struct backlog *b);

/* Copies a record that is not REMOVED_FOLDED. Its time is by the same monotonic clock as `now` below. */
void backlog_add(struct backlog *b, const struct removed_name *r);
/* Moves as many records as fit into a report, taking the users in turn. They live in `a`. flush: folded ones do
 * not wait for their time. */
void backlog_take(struct backlog *b, uint64_t now, bool flush, struct arena *a,
                  struct msg_activity_report *ret);
