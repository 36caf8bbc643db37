/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/survey/health/health_settings.h"

#include <inttypes.h>
#include "cluster/base/proto/counters.h"
#include "cluster/survey/health/finding.h"
#include "cluster/survey/setting_list.h"

static void judge_values(const struct health_view *v, GArray *ret)
{
    const struct setting_list list = setting_list_of(v->records);
    struct errmsg why;
    uint64_t value;
    for (enum setting key = 0; key < SETTINGS; key++)
        if (list.values[key].n > 0 && setting_parse(key, list.values[key], &value, &why) < 0)
            findings_add(ret, HEALTH_WELL, "setting-invalid", 0,
                         "the setting %s is invalid, and %s; run: raftfsctl set %s VALUE",
                         setting_name(key), key == SETTING_JOBS ? "counts as off" : "is ignored",
                         setting_name(key));
}

/* 0: the node does not answer. */
static uint64_t min_uid_of(const struct status_node *n)
{
    return counter_value(n->reply, COUNTER_job_min_uid, 0);
}

static void judge_min_uid(const struct health_view *v, GArray *ret)
{
    const struct status_node *lowest = NULL, *highest = NULL;
    for (unsigned i = 0; i < v->n; i++) {
        const struct status_node *n = &v->nodes[i];
        if (min_uid_of(n) == 0)
            continue;
        if (!lowest || min_uid_of(n) < min_uid_of(lowest))
            lowest = n;
        if (!highest || min_uid_of(n) > min_uid_of(highest))
            highest = n;
    }
    if (lowest && highest && lowest != highest)
        findings_add(ret, HEALTH_WELL, "job-min-uid-differs", lowest->node,
                     "job-min-uid is %" PRIu64 " on n%u, but %" PRIu64
                     " on n%u, so they admit different users; give all nodes the same",
                     min_uid_of(lowest), lowest->node, min_uid_of(highest), highest->node);
}

void health_settings(const struct health_view *v, GArray *ret)
{
    judge_values(v, ret);
    judge_min_uid(v, ret);
}
