/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/survey/health/health_refused.h"

#include "cluster/base/proto/counters.h"
#include "cluster/base/text/key_text.h"
#include "cluster/survey/health/finding.h"

#define KEEP_ALL                                                                                   \
    "Either side may have your files, so keep every data directory. Check on each node that the "  \
    "right disk is mounted. If disks are lost, raftfsctl rescue makes a copy of a stopped node, "  \
    "in "                                                                                          \
    "which you can look for the files; see raftfs-troubleshooting(7)"

static bool refuses(const struct status_node *a, const struct status_node *b)
{
    return counter_flag(a->reply, PEER_REFUSES, b->node) ||
           counter_flag(b->reply, PEER_REFUSED_BY, a->node);
}

/* Lists the nodes that refuse `n`. It looks beyond v->nodes, because the list of members may come
 * from the refused side. */
static unsigned list_refusers(const struct health_view *v, const struct status_node *n,
                              uint32_t ret[NODES_MAX])
{
    unsigned count = 0;
    for (unsigned i = 0; i < v->groups->n_nodes; i++)
        if (refuses(&v->groups->nodes[i], n))
            ret[count++] = v->groups->nodes[i].node;
    return count;
}

static unsigned list_refused(const struct health_view *v, const struct status_node *by,
                             uint32_t ret[NODES_MAX])
{
    unsigned count = 0;
    for (unsigned i = 0; i < v->groups->n_nodes; i++)
        if (refuses(by, &v->groups->nodes[i]))
            ret[count++] = v->groups->nodes[i].node;
    return count;
}

/* Without a list of members, any node may vote. */
static bool votes(const struct health_view *v, uint32_t node)
{
    const struct member *m = member_find(v->members, node);
    return m ? (m->roles & (MEMBER_VOTER | MEMBER_LEAVING)) != 0 : v->members->n_members == 0;
}

/* Do the nodes that `refuser` refuses have half of the votes, or lead group 0? */
static bool is_outvoted(const struct health_view *v, const struct status_node *refuser)
{
    unsigned voters = 0, lost = 0;
    for (unsigned i = 0; i < v->groups->n_nodes; i++) {
        const struct status_node *n = &v->groups->nodes[i];
        const struct group_status *zero = status_replica(n, 0);
        voters += votes(v, n->node);
        if (!refuses(refuser, n))
            continue;
        if (zero && zero->role == ROLE_LEADER)
            return true;
        lost += votes(v, n->node);
    }
    return lost > 0 && 2 * lost >= voters;
}

bool health_refused_majority(const struct health_view *v, GArray *ret)
{
    const struct status_groups *all = v->groups;
    g_autoptr(GString) refusals = g_string_new(NULL);
    bool found = false;
    for (const struct status_node *n = all->nodes; n < all->nodes + all->n_nodes; n++) {
        uint32_t ids[NODES_MAX];
        unsigned count = list_refused(v, n, ids);
        if (count == 0)
            continue;
        g_autofree char *refused = nodes_text(ids, count, ", ");
        g_string_append_printf(refusals, "%sn%u refuses %s", refusals->len ? "; " : "", n->node,
                               refused);
        found = found || is_outvoted(v, n);
    }
    if (found)
        findings_add(ret, HEALTH_DOWN, "majority-refused", 0,
                     "nodes came back with another data directory: %s. " KEEP_ALL, refusals->str);
    return found;
}

bool health_refused_node(const struct health_view *v, uint32_t node, GArray *ret)
{
    const struct status_node *n = status_node(v->groups, node);
    uint32_t ids[NODES_MAX];
    unsigned count = n ? list_refusers(v, n, ids) : 0;
    if (count == 0)
        return false;
    const struct group_view *zero = status_group(v->groups, 0);
    g_autofree char *refusers = nodes_text(ids, count, ", ");
    /* A node with a new directory exits when it is refused, and knows nobody to refuse. */
    if (n->reply || list_refused(v, n, ids) > 0) {
        findings_add(
            ret, HEALTH_DEGRADED, "node-refused", node,
            "n%u is refused by %s, because it came back with another data directory. " KEEP_ALL,
            node, refusers);
        return true;
    }
    findings_add(
        ret, HEALTH_DEGRADED, "node-refused", node,
        "n%u is refused by %s, because it came back with another data directory; mount the "
        "right disk there, or if that is lost%s: raftfsctl node replace n%u nID=HOST:PORT. Keep "
        "its directory until you have seen your files in the cluster",
        node, refusers, zero && zero->quorum ? "" : ", start the other nodes, then", node);
    return true;
}
