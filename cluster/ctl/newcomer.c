/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/ctl/newcomer.h"

#include "cluster/base/placement/placement.h"
#include "cluster/survey/zone_list.h"

static bool is_on_machine(const struct homes *now, const struct member *m, const char *address)
{
    return m->roles != 0 && machine_is_same(members_address(&now->members, m->node), address);
}

int newcomer_zone(const struct homes *now, const struct cluster_init_node *node, uint32_t leaving,
                  char **ret, struct errmsg *msg)
{
    const struct msg_members_reply *r = &now->members.reply;
    g_autofree char *host = machine_zone(node->address);
    uint32_t without = 0;
    struct zones zones;
    zone_list_make(r, &now->records, &zones);
    for (const struct member *m = r->members; m < r->members + r->n_members; m++) {
        const char *zone = zones_name(&zones, m->node);
        if (!is_on_machine(now, m, node->address))
            continue;
        if (zone && (node->disk || g_str_equal(zone, host))) {
            *ret = g_strdup(zone);
            return 0;
        }
        if (m->node != node->id && m->node != leaving)
            without = m->node;
    }
    if (node->disk && without)
        return errmsg_set(msg, -ERR_CONFIG,
                          "n%u is on the same machine, but in no zone: add the line \"zone %s\" to "
                          "n%u.conf and restart it, or give --zone",
                          without, host, without);
    *ret = node->disk ? TAKE(host) : NULL;
    return 0;
}

unsigned newcomer_machine_nodes(const struct homes *now, const struct node_list *added,
                                uint32_t leaving)
{
    const struct msg_members_reply *r = &now->members.reply;
    unsigned n = 0;
    for (const struct member *m = r->members; m < r->members + r->n_members; m++)
        n += m->node != leaving && is_on_machine(now, m, added->nodes[0].address);
    for (unsigned i = 0; i < added->n; i++)
        n += member_roles(r, added->nodes[i].id) == 0;
    return n;
}

bool newcomer_crowds_zone(const struct homes *now, uint32_t node)
{
    const struct msg_members_reply *r = &now->members.reply;
    struct zones zones;
    struct placement all = {.zones = &zones};
    struct node_set voters = {.n = 1, .ids = {node}};
    uint32_t from, to;
    zone_list_make(r, &now->records, &zones);
    for (const struct member *m = r->members; m < r->members + r->n_members; m++) {
        if (m->roles != 0)
            placement_add(&all, m->node, 0);
        if (!(m->roles & MEMBER_VOTER))
            continue;
        if (m->node == node || voters.n == VOTERS_MAX)
            return false; /* it cannot get one */
        voters.ids[voters.n++] = m->node;
    }
    return placement_votes(&all, &voters, &from, &to) &&
           (from == node || zones_shared(&zones, node, &from, 1) > 0);
}
