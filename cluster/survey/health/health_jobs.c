/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/survey/health/health_jobs.h"

#include <inttypes.h>
#include "cluster/survey/health/age.h"
#include "cluster/survey/health/finding.h"

void health_jobs(const struct health_view *v, GArray *ret)
{
    const struct group_view *zero = status_group(v->groups, 0);
    const struct status_node *leader = zero ? status_node(v->groups, zero->leader) : NULL;
    uint64_t jobs = leader && leader->reply ? status_counter(leader->reply, "results", 0) : 0;
    if (jobs == 0)
        return;
    uint64_t failed = status_counter(leader->reply, "results_failed", 0),
             age_s = status_counter(leader->reply, "results_age_s", 0);
    char age[AGE_TEXT_MAX];
    if (failed > 0)
        findings_add(ret, HEALTH_WELL, "job-results", 0,
                     "incremental jobs: %" PRIu64 " of %" PRIu64 " cannot update; the oldest of "
                     "their results was current %s ago; see: grep ^error /jobs/*/status",
                     failed, jobs, age_text(age_s, age));
    else
        findings_add(ret, HEALTH_WELL, "job-results", 0,
                     "incremental jobs: %" PRIu64 "; the oldest result was current %s ago", jobs,
                     age_text(age_s, age));
    findings_set_result(ret, failed > 0 ? "failed" : "ok", age_s);
}
