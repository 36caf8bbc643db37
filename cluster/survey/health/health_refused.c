/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/survey/health/health_refused.h"

#include "cluster/base/text/key_text.h"
#include "cluster/survey/health/finding.h"

static bool reports(const struct status_node *n, const char *what, uint32_t other)
{
    char name[32];
    g_snprintf(name, sizeof(name), "%s_n%u", what, other);
    return n->reply && status_counter(n->reply, name, 0) != 0;
}

static bool refuses(const struct status_node *a, const struct status_node *b)
{
    return reports(a, "refuses", b->node) || reports(b, "refused_by", a->node);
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

/* Without a list of members, any node may vote. */
static bool votes(const struct health_view *v, uint32_t node)
{
    const struct member *m = member_find(v->members, node);
    return m ? (m->roles & (MEMBER_VOTER | MEMBER_LEAVING)) != 0 : v->members->n_members == 0;
}

/* Do the nodes that `survivor` refuses have half of the votes, or lead group 0? */
static bool is_outvoted(const struct health_view *v, const struct status_node *survivor)
{
    unsigned voters = 0, lost = 0;
    for (unsigned i = 0; i < v->groups->n_nodes; i++) {
        const struct status_node *n = &v->groups->nodes[i];
        const struct group_status *zero = status_replica(n, 0);
        voters += votes(v, n->node);
        if (!refuses(survivor, n))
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
    bool found = false;
    for (const struct status_node *n = all->nodes; n < all->nodes + all->n_nodes; n++) {
        if (!is_outvoted(v, n))
            continue;
        uint32_t ids[NODES_MAX];
        unsigned count = 0;
        for (unsigned i = 0; i < all->n_nodes; i++)
            if (refuses(n, &all->nodes[i]))
                ids[count++] = all->nodes[i].node;
        g_autofree char *refused = nodes_text(ids, count, ", ");
        findings_add(
            ret, HEALTH_DOWN, "majority-refused", n->node,
            "n%u refuses %s, which came back with another data directory; keep that of "
            "n%u, which has the earlier files. Stop %s, and check that the right disks are "
            "mounted; if a majority is lost, make a new cluster from n%u: raftfsctl rescue",
            n->node, refused, n->node, refused, n->node);
        found = true;
    }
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
    findings_add(
        ret, HEALTH_DEGRADED, "node-refused", node,
        "n%u is refused by %s, because it came back with another data directory; mount the "
        "right disk there, or if that is lost%s: raftfsctl node replace n%u nID=HOST:PORT",
        node, refusers, zero && zero->quorum ? "" : ", start the other nodes, then", node);
    return true;
}
