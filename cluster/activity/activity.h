/* SPDX-License-Identifier: Apache-2.0 */
/*
 * activity.h - the load and the removals of one mount, or of one node's jobs, between two reports.
 *
 * Any thread may count and record. That takes a lock which is never held while a report is sent. One thread at a
 * time reports.
 */
#pragma once

#include "cluster/activity/report.h"

struct activity;

/* Delivers a report. After an error, its records are sent again with the next one. */
typedef int activity_send_fn(void *ctx, const struct msg_activity_report *m);

struct activity *activity_create(activity_send_fn *send, void *ctx);
void activity_destroy(struct activity *a); /* accepts NULL; sends nothing */

/* Both do nothing if `a` is NULL, and cut a command that is too long. */
void activity_count(struct activity *a, struct activity_row add);
void activity_record(struct activity *a, struct removed_name r); /* sets its time */

/* Whether ACTIVITY_INTERVAL_MS have passed since the last activity_report. */
bool activity_is_due(const struct activity *a);
/* Sends one report under this name, unless it would be empty. */
void activity_report(struct activity *a, const char *name);
/* Sends all records, until that fails. */
void activity_flush(struct activity *a, const char *name);
