/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/survey/health/health_pages.h"

#include <inttypes.h>
#include "cluster/base/proto/counters.h"
#include "cluster/base/text/key_text.h"
#include "cluster/survey/health/finding.h"

bool pages_are_lost(const struct status_node *nodes, unsigned n)
{
    for (unsigned i = 0; i < n; i++)
        if (counter_value(nodes[i].reply, COUNTER_values_lost, 0) > 0)
            return true;
    return false;
}

static void judge_lost(const struct status_node *nodes, unsigned n, GArray *ret)
{
    uint32_t losers[NODES_MAX] = {0};
    unsigned n_losers = 0;
    bool any_down = false;
    for (unsigned i = 0; i < n; i++) {
        any_down |= !nodes[i].reply;
        if (counter_value(nodes[i].reply, COUNTER_values_lost, 0) > 0)
            losers[n_losers++] = nodes[i].node;
    }
    g_autofree char *names = nodes_text(losers, n_losers, ", ");
    findings_add(ret, HEALTH_DEGRADED, FINDING_DATA_LOST, 0,
                 "file data is damaged on %s, and there is no good copy, so reading it gives EIO; "
                 "%scheck the disks, since it comes back if their read errors end; if it does not, "
                 "remove, replace or restore the files that raftfsctl health names",
                 names, any_down ? "start the nodes that are down, which may have one, and " : "");
}

void health_pages(const struct status_node *nodes, unsigned n, GArray *ret)
{
    if (pages_are_lost(nodes, n))
        judge_lost(nodes, n, ret);
    for (unsigned i = 0; i < n; i++) {
        const uint64_t damaged = counter_value(nodes[i].reply, COUNTER_values_damaged, 0);
        if (damaged == 0)
            continue;
        findings_add(ret, HEALTH_DEGRADED, "data-damaged", nodes[i].node,
                     "n%u: it is repairing %" PRIu64
                     " damaged block%s of file data from other replicas; check its disk",
                     nodes[i].node, damaged, damaged == 1 ? "" : "s");
        g_array_index(ret, struct finding, ret->len - 1).awaited = true;
    }
}
