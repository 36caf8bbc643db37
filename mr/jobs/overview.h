/* SPDX-License-Identifier: Apache-2.0 */
/*
 * overview.h - the jobs in a few words each: for the status page.
 *
 * It remembers what it has read. So after the first updates, which read the newest jobs, one costs a few requests,
 * and a few more for each job that runs. Those that have ended cost one for each thousand, when they are listed again.
 * One thread at a time.
 */
#pragma once

#include "cluster/base/text/json.h"
#include "fs/volume.h"

struct jobs_overview;

struct jobs_overview *jobs_overview_create(struct client *c); /* borrows it */
void jobs_overview_destroy(struct jobs_overview *o);          /* accepts NULL */

/* For every few seconds. It waits 2 s for an answer, and the thread's cancel ends it. now_ms: of any steady clock.
 * After an error (-ERR_*) the overview is out of date. */
NODISCARD int jobs_overview_update(struct jobs_overview *o, struct volume *v, uint64_t now_ms);
/* An object: `count`; `states`, the number of jobs in each, as far as they were read; and `jobs`, some of those that
 * are under way, have failed, or have ended last. Names and errors are there only if everybody may read them. */
void jobs_overview_json(const struct jobs_overview *o, struct json *j);
