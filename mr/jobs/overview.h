/* SPDX-License-Identifier: Apache-2.0 */
/* overview.h - all jobs in a few words each: for the status page. */
#pragma once

#include "cluster/base/text/json.h"
#include "fs/volume.h"

/* An object with the list `jobs`: those that are under way, then the newest of the others. What went
 * wrong is told only of jobs whose directory everybody may reach and read. It gives up after some seconds
 * without an answer; then the list is empty, and it returns false. */
bool jobs_overview(struct client *c, struct volume *v, struct json *j);
