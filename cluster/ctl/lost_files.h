/* SPDX-License-Identifier: Apache-2.0 */
/* lost_files.h - names the files whose data is lost, for `health`, `scrub` and `backup`. */
#pragma once

#include "cluster/ctl/ctl.h"
#include "cluster/survey/health/health.h"

#define LOST_FILES_NAMED 20 /* the rest is counted */

/* The keys of lost values, by file. */
struct lost_files;

struct lost_files *lost_files_create(void);
void lost_files_destroy(struct lost_files *l);
DEFINE_CLEANUP(struct lost_files *, lost_files_destroy)
void lost_files_add(struct lost_files *l, struct bytes key, uint64_t snapshot);
/* Looks for their paths until the deadline (clock_mono_ms), and adds a finding for each. Once. */
void lost_files_judge(struct lost_files *l, struct client *c, uint64_t deadline_ms, GArray *ret);

/* If `findings` say that data is lost, asks the nodes for its keys, and inserts the files there. That takes
 * --timeout at most, or some seconds. */
void lost_files_explain(const struct ctl *ctl, struct client *c, GArray *findings);
