/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/ctl/newcomer.h"

#include "cluster/base/placement/placement.h"

static bool is_on_machine(const struct homes *now, const struct member *m, const char *address)
{
    return m->roles != 0 && machine_is_same(members_address(&now->members, m->node), address);
}

/* What a new node finds on its host. */
struct neighbors {
    char host[ZONE_NAME_MAX + 1];
    char zone[ZONE_NAME_MAX + 1]; /* of a member there, preferably `host`; empty: none has one */
    uint32_t without_zone;        /* a member that stays there and has none, or 0 */
    bool enough_hosts;            /* to keep all copies apart */
};

static struct neighbors neighbors_of(const struct homes *now, const struct cluster_init_node *node,
                                     uint32_t leaving)
{
    const struct msg_members_reply *r = &now->members.reply;
    struct neighbors found = {0};
    struct zones zones, after = {0};
    homes_zones(now, &zones);
    zone_of_host(node->address, found.host);
    zones_locate(&after, node->id, node->address);
    for (const struct member *m = r->members; m < r->members + r->n_members; m++) {
        const char *zone = zones_name(&zones, m->node);
        const bool stays = m->roles != 0 && m->node != node->id && m->node != leaving;
        if (stays)
            zones_locate(&after, m->node, members_address(&now->members, m->node));
        if (!is_on_machine(now, m, node->address))
            continue;
        if (zone && (!found.zone[0] || g_str_equal(zone, found.host)))
            g_strlcpy(found.zone, zone, sizeof(found.zone));
        if (!zone && stays)
            found.without_zone = m->node;
    }
    found.enough_hosts = zones_count_hosts(&after) >= PLACEMENT_REPLICAS;
    return found;
}

int newcomer_zone(const struct homes *now, const struct cluster_init_node *node, uint32_t leaving,
                  char **zone, struct errmsg *msg)
{
    const struct neighbors n = neighbors_of(now, node, leaving);
    const bool shares = n.enough_hosts && (n.zone[0] || n.without_zone != 0);
    if (!*zone && !node->disk && !shares && !g_str_equal(n.zone, n.host))
        return 0;
    const char *of_machine = n.zone[0] ? n.zone : n.host, *name = *zone ? *zone : of_machine;
    const bool neighbor_joins = g_str_equal(name, n.host);
    if (n.enough_hosts && n.without_zone != 0 && !neighbor_joins && leaving == 0)
        return errmsg_set(
            msg, -ERR_CONFIG,
            "n%u is on the same machine, but in no zone, so the machine would get two "
            "copies of the same data: add the line \"zone %s\" to n%u.conf and restart it first "
            "(or give --force if only the address is shared)",
            n.without_zone, name, n.without_zone);
    if (!*zone)
        *zone = g_strdup(name);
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
    homes_zones(now, &zones);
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
