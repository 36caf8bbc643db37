/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/survey/health/health_rewound.h"

#include "cluster/base/proto/counters.h"
#include "cluster/base/text/key_text.h"
#include "cluster/survey/health/finding.h"

bool node_went_back(const struct status_node *n)
{
    return n && counter_value(n->reply, COUNTER_went_back, 0) > 0;
}

bool node_is_given_up(const struct status_groups *g, uint32_t node)
{
    for (unsigned i = 0; i < g->n_nodes; i++)
        if (counter_flag(g->nodes[i].reply, PEER_VOTES_WITHOUT, node))
            return true;
    return false;
}

void health_rewound(const struct status_node *n, GArray *ret)
{
    uint32_t awaited[NODES_MAX];
    if (counter_value(n->reply, COUNTER_served_old, 0) > 0)
        findings_add(ret, HEALTH_DEGRADED, "served-old", n->node,
                     "n%u served from an old copy of its data before that was noticed, so synced "
                     "writes may be lost; see raftfs-troubleshooting(7), then restart n%u",
                     n->node, n->node);
    if (!node_went_back(n))
        return;
    /* The list of members is not used, because it may be as old as the node's data. */
    const unsigned count = counter_flagged_peers(n->reply, PEER_AWAITS, awaited);
    g_autofree char *names = nodes_text(awaited, count, ", ");
    g_autofree char *list = nodes_text(awaited, count, ",");
    g_autofree char *state =
        count == 0 ? g_strdup("counts for no majority until it has caught up")
                   : g_strdup_printf("waits for %s, which may have writes that it forgot; if that "
                                     "data is lost for good, restart n%u with raftfsd "
                                     "--vote-without=%s, which may lose synced writes",
                                     names, n->node, list);
    findings_add(ret, HEALTH_DEGRADED, "went-back", n->node,
                 "n%u has gone back in time, as after a restore from an image, and %s", n->node,
                 state);
}
