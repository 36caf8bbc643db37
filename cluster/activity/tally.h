/* SPDX-License-Identifier: Apache-2.0 */
/*
 * tally.h - counts one mount's calls and bytes by process, in bounded memory. Not thread safe.
 *
 * A process that finds the table full counts for its user, and such a user for the mount. So no count is lost.
 */
#pragma once

#include "cluster/activity/report.h"

#define TALLY_PROCESSES 256
#define TALLY_USERS     64
#define TALLY_REPORTED  16 /* processes, and as many users */

struct tally;

struct tally *tally_create(void);
void tally_destroy(struct tally *t);

/* A process keeps the last command that it was given. */
void tally_add(struct tally *t, const struct activity_row *add);
/* Moves all counts into the rows of a report, which live in `a`. */
void tally_take(struct tally *t, struct arena *a, struct msg_activity_report *ret);

/* One measure for calls and bytes, by which rows are ranked. */
double activity_row_weight(const struct activity_row *row);
