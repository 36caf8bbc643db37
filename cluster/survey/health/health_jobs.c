/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/survey/health/health_jobs.h"

#include <inttypes.h>
#include "cluster/base/level.h"
#include "cluster/base/proto/counters.h"
#include "cluster/survey/health/age.h"
#include "cluster/survey/health/finding.h"

static void judge_confinement(const struct health_view *v, GArray *ret)
{
    const char *when = v->level->level < LEVEL_11 ? "will fail after the upgrade" : "fail";
    for (const struct status_node *n = v->nodes; n < v->nodes + v->n; n++) {
        if (counter_value(n->reply, COUNTER_commands_unconfined, 0))
            findings_add(
                ret, HEALTH_WELL, "job-confinement", n->node,
                "n%u may not make mounts in its container, so the commands of jobs can use "
                "all its files and its network; give it CAP_SYS_ADMIN, or accept that with: "
                "raftfsctl set job-access all",
                n->node);
        if (counter_value(n->reply, COUNTER_commands_refused, 0))
            findings_add(
                ret, HEALTH_WELL, "job-confinement", n->node,
                "n%u cannot confine the commands of jobs, so they %s there; its log has the "
                "cause; if its unit has User=, add ProtectKernelTunables=no and restart it "
                "(raftfsd(8)), or run them unconfined with: raftfsctl set job-access all",
                n->node, when);
    }
}

static void judge_results(const struct health_view *v, GArray *ret)
{
    const struct group_view *zero = status_group(v->groups, 0);
    const struct status_node *leader = zero ? status_node(v->groups, zero->leader) : NULL;
    uint64_t jobs = leader && leader->reply ? counter_value(leader->reply, COUNTER_results, 0) : 0;
    if (jobs == 0)
        return;
    uint64_t failed = counter_value(leader->reply, COUNTER_results_failed, 0),
             age_s = counter_value(leader->reply, COUNTER_results_age_s, 0);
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

void health_jobs(const struct health_view *v, GArray *ret)
{
    judge_results(v, ret);
    judge_confinement(v, ret);
}
