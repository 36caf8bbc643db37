/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/survey/health/health_rewound.h"

#include "cluster/base/text/key_text.h"
#include "cluster/survey/health/finding.h"

#define AWAITS "awaits_n"

bool node_went_back(const struct status_node *n)
{
    return n && n->reply && status_counter(n->reply, "went_back", 0) > 0;
}

bool node_is_given_up(const struct status_groups *g, uint32_t node)
{
    g_autofree char *name = g_strdup_printf("votes_without_n%u", node);
    for (unsigned i = 0; i < g->n_nodes; i++)
        if (g->nodes[i].reply && status_counter(g->nodes[i].reply, name, 0) > 0)
            return true;
    return false;
}

/* It reads the counters' names, because the list of members may be as old as the node's data. */
static unsigned list_awaited(const struct status_node *n, uint32_t ret[NODES_MAX])
{
    unsigned count = 0;
    for (uint32_t i = 0; i < n->reply->n_counters && count < NODES_MAX; i++) {
        const struct bytes name = n->reply->counters[i].name;
        if (!bytes_has_prefix(name, bytes_str(AWAITS)))
            continue;
        g_autofree char *text = g_strndup((const char *)name.p, name.n);
        ret[count++] = (uint32_t)g_ascii_strtoull(text + strlen(AWAITS), NULL, 10);
    }
    return count;
}

void health_rewound(const struct status_node *n, GArray *ret)
{
    uint32_t awaited[NODES_MAX];
    if (n->reply && status_counter(n->reply, "served_old", 0) > 0)
        findings_add(ret, HEALTH_DEGRADED, "served-old", n->node,
                     "n%u served from an old copy of its data before that was noticed, so synced "
                     "writes may be lost; see raftfs-troubleshooting(7), then restart n%u",
                     n->node, n->node);
    if (!node_went_back(n))
        return;
    const unsigned count = list_awaited(n, awaited);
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
