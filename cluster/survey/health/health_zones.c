/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/survey/health/health_zones.h"

#include "cluster/base/placement/placement.h"
#include "cluster/survey/health/finding.h"
#include "cluster/survey/health/unready.h"
#include "cluster/survey/zone_list.h"

#define UNKNOWN UINT64_MAX

/* False: there are too few for any promise. */
static bool list_zones(const struct health_view *v, struct zones *zones)
{
    uint32_t all[NODES_MAX];
    unsigned n = 0;
    for (uint32_t i = 0; i < v->members->n_members && n < NODES_MAX; i++)
        if (v->members->members[i].roles != 0)
            all[n++] = v->members->members[i].node;
    zone_list_make(v->members, v->records, zones);
    return zones->n > 0 && zones_count(zones, all, n) >= PLACEMENT_REPLICAS;
}

/* half: MEMBER_VOTER or MEMBER_LEAVING. Empty without a leader. */
static struct node_set voters_of(const struct health_view *v, uint32_t gid, unsigned half)
{
    const struct group_view *g = status_group(v->groups, gid);
    struct replica_view all[NODES_MAX];
    struct node_set voters = {0};
    unsigned n = g && g->leader ? redundancy_members(v->groups, g, all) : 0;
    for (unsigned i = 0; i < n && voters.n < VOTERS_MAX; i++)
        if (all[i].is.roles & half)
            voters.ids[voters.n++] = all[i].is.node;
    return voters;
}

/* The zone that the group cannot do without, or NULL. Too few voters are another finding. */
static const char *decisive_zone(const struct health_view *v, const struct zones *zones,
                                 uint32_t gid)
{
    static const unsigned halves[] = {MEMBER_VOTER, MEMBER_LEAVING};
    const char *zone = NULL;
    for (size_t i = 0; i < ARRAY_LEN(halves) && !zone; i++) {
        const struct node_set voters = voters_of(v, gid, halves[i]);
        if (voters.n >= PLACEMENT_REPLICAS)
            zone = zones_name(zones, placement_decisive(zones, &voters));
    }
    return zone;
}

/* UNKNOWN: the node does not answer, or is of a release that does not limit the votes of a zone. */
static uint64_t zone_pending(const struct health_view *v, uint32_t node)
{
    const struct status_node *n = status_node(v->groups, node);
    return n && n->reply ? status_counter(n->reply, "zone_pending", UNKNOWN) : UNKNOWN;
}

static bool votes_will_move(const struct health_view *v, const struct zones *zones)
{
    const struct node_set voters = voters_of(v, 0, MEMBER_VOTER);
    struct placement candidates = {.zones = zones};
    uint32_t from, to;
    for (unsigned i = 0; i < v->n; i++) {
        unsigned roles = member_roles(v->members, v->nodes[i].node);
        if (v->nodes[i].reply && roles != 0 && !(roles & MEMBER_DRAINED))
            placement_add(&candidates, v->nodes[i].node, 0);
    }
    return voters_of(v, 0, MEMBER_LEAVING).n > 0 ||
           (zone_pending(v, v->members->leader) != UNKNOWN &&
            placement_votes(&candidates, &voters, &from, &to));
}

static void judge_votes(const struct health_view *v, const struct zones *zones, GArray *first,
                        GArray *rest)
{
    const char *zone = decisive_zone(v, zones, 0);
    if (!zone)
        return;
    bool soon = votes_will_move(v, zones);
    findings_add(soon ? first : rest, HEALTH_DEGRADED, "zone-votes", 0,
                 "group 0 stops if zone %s fails, which has too many of its votes; they move %s",
                 zone, soon ? "in a moment" : "once all nodes are up, upgraded and not drained");
}

static void judge_replicas(const struct health_view *v, const struct zones *zones, const char *zone,
                           GArray *rest)
{
    struct gid_list hit = {0};
    for (guint i = 0; i < v->groups->all->len; i++) {
        uint32_t gid = g_array_index(v->groups->all, struct group_view, i).gid;
        if (gid != 0 && status_group_in_use(v->groups, gid) &&
            g_strcmp0(decisive_zone(v, zones, gid), zone) == 0)
            gid_list_add(&hit, gid);
    }
    if (hit.n == 0)
        return;
    g_autofree char *groups = gid_list_text(&hit);
    findings_add(rest, HEALTH_DEGRADED, "zone-replicas", 0,
                 "%s stop%s if zone %s fails; raftfsctl rebalance moves replicas to other zones, "
                 "if those have nodes with enough space",
                 groups, hit.n == 1 ? "s" : "", zone);
}

/* This is only a notice, because an address does not prove that nodes are on one machine. */
static void note_split_hosts(const struct zones *zones, GArray *rest)
{
    if (zones_count_hosts(zones) < PLACEMENT_REPLICAS)
        return;
    for (unsigned i = 0; i < zones->n_located; i++) {
        g_autofree char *text = zone_list_split_host(zones, i, false);
        if (text)
            findings_add(rest, HEALTH_WELL, "shared-host", 0, "%s", text);
    }
}

void health_zones(const struct health_view *v, GArray *first, GArray *rest)
{
    struct zones zones;
    for (unsigned i = 0; i < v->n; i++)
        if (zone_pending(v, v->nodes[i].node) == 1 &&
            replica_own_state(&v->nodes[i], 0) == REPLICA_READY)
            findings_add(first, HEALTH_DEGRADED, "zone-pending", v->nodes[i].node,
                         "n%u is about to record its zone", v->nodes[i].node);
    const bool enough = list_zones(v, &zones);
    if (v->members->leader != 0) /* or the zones are unknown */
        note_split_hosts(&zones, rest);
    if (!enough)
        return;
    judge_votes(v, &zones, first, rest);
    for (unsigned i = 0; i < zones.n; i++)
        if (zones_shared(&zones, zones.nodes[i], zones.nodes, i) == 0) /* the first of its zone */
            judge_replicas(v, &zones, zones.names[i], rest);
}

bool health_zones_explain_learner(const struct health_view *v, uint32_t node)
{
    const struct node_set voters = voters_of(v, 0, MEMBER_VOTER);
    struct zones zones;
    if (!list_zones(v, &zones) || voters.n < PLACEMENT_REPLICAS)
        return false;
    return 2 * (zones_shared(&zones, node, voters.ids, voters.n) + 1) >= voters.n + 1;
}
