/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/survey/health/health_zones.h"

#include "cluster/base/placement/placement.h"
#include "cluster/base/proto/counters.h"
#include "cluster/base/text/key_text.h"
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
    return n && n->reply ? counter_value(n->reply, COUNTER_zone_pending, UNKNOWN) : UNKNOWN;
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

/* Those of the voters that are on this node's machine. Different zones declare different machines. */
static struct node_set voters_beside(const struct zones *z, const struct node_set *voters,
                                     uint32_t node)
{
    struct node_set beside = {0};
    for (const uint32_t *v = voters->ids; v < voters->ids + voters->n; v++) {
        const char *own = zones_name(z, node), *other = zones_name(z, *v);
        if (zones_same_host(z, node, *v) && (!own || !other || g_str_equal(own, other)))
            beside.ids[beside.n++] = *v;
    }
    return beside;
}

/* The voters on host i that the group cannot do without; empty if there are none. */
static struct node_set crowd_of(const struct health_view *v, const struct zones *z, unsigned i,
                                uint32_t gid)
{
    const struct node_set voters = voters_of(v, gid, MEMBER_VOTER);
    for (unsigned k = 0; voters.n >= PLACEMENT_REPLICAS && k < voters.n; k++) {
        const struct node_set beside = voters_beside(z, &voters, voters.ids[k]);
        if (zones_same_host(z, z->located[i], voters.ids[k]) && 2 * beside.n >= voters.n)
            return beside;
    }
    return (struct node_set){0};
}

static bool is_first_of_host(const struct zones *z, unsigned i)
{
    for (unsigned k = 0; k < i; k++)
        if (zones_same_host(z, z->located[k], z->located[i]))
            return false;
    return true;
}

/* judges_zones: groups that depend on one zone get a finding of their own. */
static void note_crowded_host(const struct health_view *v, const struct zones *z, unsigned i,
                              bool judges_zones, GArray *rest)
{
    struct gid_list hit = {0};
    struct node_set example = {0};
    for (guint g = 0; g < v->groups->all->len; g++) {
        const uint32_t gid = g_array_index(v->groups->all, struct group_view, g).gid;
        const struct node_set crowd = crowd_of(v, z, i, gid);
        if (crowd.n == 0 || (gid != 0 && !status_group_in_use(v->groups, gid)) ||
            (judges_zones && decisive_zone(v, z, gid)))
            continue;
        gid_list_add(&hit, gid);
        example = example.n ? example : crowd;
    }
    if (hit.n == 0)
        return;
    g_autofree char *groups = gid_list_text(&hit);
    g_autofree char *nodes = nodes_text(example.ids, example.n, ", ");
    findings_add(rest, HEALTH_WELL, "crowded-host", 0,
                 "%s stop%s if the machine %s fails, which has too many of the copies (%s); move "
                 "one to a further machine: raftfsctl node replace n%u nID=HOST:PORT",
                 groups, hit.n == 1 ? "s" : "", z->hosts[i], nodes, example.ids[example.n - 1]);
}

/* These are only notices, because an address does not prove that nodes are on one machine. A cluster on one host is a
 * trial. With enough hosts, a zone is all that it takes to keep the copies apart. */
static void note_hosts(const struct health_view *v, const struct zones *zones, bool judges_zones,
                       GArray *rest)
{
    const unsigned hosts = zones_count_hosts(zones);
    for (unsigned i = 0; hosts > 1 && i < zones->n_located; i++) {
        g_autofree char *text =
            hosts >= PLACEMENT_REPLICAS ? zone_list_split_host(zones, i, false) : NULL;
        if (text)
            findings_add(rest, HEALTH_WELL, "shared-host", 0, "%s", text);
        else if (is_first_of_host(zones, i))
            note_crowded_host(v, zones, i, judges_zones, rest);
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
        note_hosts(v, &zones, enough, rest);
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
