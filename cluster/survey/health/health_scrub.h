/* SPDX-License-Identifier: Apache-2.0 */
/* health_scrub.h - what the scrub has found, and how long ago, as findings (health.h). Pure. */
#pragma once

#include "cluster/base/proto/scrub.h"
#include "cluster/survey/health/health.h"

/* Damage that is not repaired, and scrub-max-age, make the cluster degraded; the rest are notices. */
void health_scrub(const struct health_view *v, GArray *ret);

/* For `raftfsctl scrub`, too. */

/* Adds one finding about this issue, with what to do. */
void scrub_issue_judge(const struct scrub_issue *issue, GArray *ret);

enum scrub_result {
    SCRUB_RESULT_OK,
    SCRUB_RESULT_REPAIRED,
    SCRUB_RESULT_INCOMPLETE,
    SCRUB_RESULT_DAMAGED
};
/* Of the last pass that ended. */
enum scrub_result scrub_result_of(const struct msg_scrub_state *s);
const char *scrub_result_name(enum scrub_result result); /* for programs: "ok" */
/* Adds the notices about the last pass and the running one, where there are any. has_lost: see
 * pages_are_lost. */
void scrub_passes_judge(const struct scrub_summary *s, unsigned shards, uint64_t now_s,
                        bool has_lost, GArray *ret);
