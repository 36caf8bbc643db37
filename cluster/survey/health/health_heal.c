/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/survey/health/health_heal.h"

#include <inttypes.h>
#include "cluster/base/proto/counters.h"
#include "cluster/base/text/duration.h"
#include "cluster/base/placement/placement.h"
#include "cluster/base/proto/heal_state.h"
#include "cluster/survey/health/finding.h"
#include "cluster/survey/records.h"
#include "cluster/survey/zone_list.h"

#define UNKNOWN UINT64_MAX

static const struct msg_node_status_reply *reply_of(const struct health_view *v, uint32_t node)
{
    for (unsigned i = 0; i < v->n; i++)
        if (v->nodes[i].node == node)
            return v->nodes[i].reply;
    return NULL;
}

/* In seconds; 0: never. UNKNOWN: the node does not answer. */
static uint64_t heal_after_of(const struct health_view *v, uint32_t node)
{
    const struct msg_node_status_reply *r = reply_of(v, node);
    return counter_value(r, COUNTER_heal_after_s, UNKNOWN);
}

static const char *heal_after_text(uint64_t s, char text[DURATION_TEXT_MAX])
{
    return s == 0 ? "never" : duration_text(s, text);
}

static void list_number(GString *list, const char *prefix, uint32_t number)
{
    g_string_append_printf(list, "%s%s%" PRIu32, list->len ? ", " : "", prefix, number);
}

/* --- the setting ------------------------------------------------------------------------------ */

static void judge_setting(const struct health_view *v, uint64_t after_s, GArray *ret)
{
    char own[DURATION_TEXT_MAX], other[DURATION_TEXT_MAX];
    for (unsigned i = 0; i < v->n; i++) {
        uint64_t s = heal_after_of(v, v->nodes[i].node);
        if (s == UNKNOWN || s == after_s)
            continue;
        findings_add(ret, HEALTH_WELL, "heal-after-differs", v->nodes[i].node,
                     "heal-after is %s on n%u, and %s on n%u, whose value applies while it leads "
                     "group 0; give all nodes the same",
                     heal_after_text(s, other), v->nodes[i].node, heal_after_text(after_s, own),
                     v->members->leader);
        return;
    }
}

/* Counts the members that answer, or those that do not. Drained members are left out. */
static unsigned count_members(const struct health_view *v, bool answering)
{
    unsigned n = 0;
    for (uint32_t i = 0; i < v->members->n_members; i++) {
        const struct member *m = &v->members->members[i];
        n += m->roles != 0 && !(m->roles & MEMBER_DRAINED) &&
             (reply_of(v, m->node) != NULL) == answering;
    }
    return n;
}

/* Only worth saying if there is a node that could take over. */
static void judge_off(const struct health_view *v, GArray *ret)
{
    if (count_members(v, false) > 0 && count_members(v, true) >= PLACEMENT_REPLICAS)
        findings_add(ret, HEALTH_WELL, "heal-off", 0,
                     "healing is off (heal-after never), so no replica is rebuilt automatically; "
                     "see raftfs.conf(5)");
}

/* --- nodes that are down ---------------------------------------------------------------------- */

static void judge_pause(const struct heal_state *s, const struct zones *zones, GArray *ret)
{
    g_autoptr(GString) down = g_string_new(NULL);
    const char *zone = NULL;
    for (unsigned i = 0; i < s->n_nodes; i++) {
        if (s->nodes[i].phase == HEAL_UP || s->nodes[i].phase == HEAL_DONE)
            continue;
        list_number(down, "n", s->nodes[i].node);
        zone = zone ? zone : zones_name(zones, s->nodes[i].node);
    }
    if (s->pause == HEAL_PAUSED_ZONE && zone)
        findings_add(ret, HEALTH_WELL, "heal-paused", 0,
                     "healing is paused while all of zone %s is down (%s); start its nodes, or "
                     "replace those that are lost",
                     zone, down->str);
    else
        findings_add(ret, HEALTH_WELL, "heal-paused", 0,
                     "healing is paused while several nodes are down (%s); start them, or replace "
                     "those that are lost",
                     down->str);
}

static void judge_waiting(const struct health_view *v, const struct heal_node *e, uint64_t after_s,
                          GArray *ret)
{
    char left[DURATION_TEXT_MAX], after[DURATION_TEXT_MAX];
    if (count_members(v, true) < PLACEMENT_REPLICAS) {
        findings_add(ret, HEALTH_WELL, "heal-blocked", e->node,
                     "n%u must be started or replaced: no other node can take its place", e->node);
        return;
    }
    uint64_t left_s = MAX(after_s - MIN(after_s, e->down_ms / 1000), 1);
    if (left_s > 120)
        left_s += 59 - (left_s + 59) % 60; /* whole minutes */
    findings_add(ret, HEALTH_WELL, "heal-waiting", e->node,
                 "n%u: unless it returns, healing begins in %s (heal-after %s)", e->node,
                 duration_text(left_s, left), duration_text(after_s, after));
}

/* The record follows a drain only after a moment. */
static bool is_drained(const struct health_view *v, uint32_t node)
{
    return member_roles(v->members, node) & MEMBER_DRAINED;
}

static void judge_nodes(const struct health_view *v, const struct heal_state *s, uint64_t after_s,
                        GArray *ret)
{
    for (unsigned i = 0; i < s->n_nodes; i++) {
        const struct heal_node *e = &s->nodes[i];
        bool runs = after_s > 0 && s->pause == HEAL_NOT_PAUSED && !is_drained(v, e->node);
        if (e->phase == HEAL_WAITING && runs && !reply_of(v, e->node)) /* the record lags */
            judge_waiting(v, e, after_s, ret);
        else if (e->phase == HEAL_DUE && runs && s->n_groups == 0)
            findings_add(ret, HEALTH_WELL, "heal-rebuilding", e->node, "n%u: healing has begun",
                         e->node);
        else if (e->phase == HEAL_DONE && e->down_ms > 0)
            findings_add(ret, HEALTH_WELL, "heal-done", e->node,
                         "n%u: healing is done, no group depends on it any more; if it does not "
                         "return: raftfsctl node remove n%u",
                         e->node, e->node);
        else if (e->phase == HEAL_UP)
            findings_add(ret, HEALTH_WELL, "heal-returned", e->node,
                         "n%u has returned; it votes in group 0 again once it has caught up and is "
                         "not drained",
                         e->node);
    }
}

/* --- groups ----------------------------------------------------------------------------------- */

static const char *obstacle_text(unsigned status, bool zoned)
{
    if (zoned && status == HEAL_NO_SPACE)
        return "no node in a suitable zone has the space; remove files, or add a node to its zone: "
               "raftfsctl node add --zone";
    switch (status) {
    case HEAL_NO_NODE:
        return "no other node can take its place; start it, or add one: raftfsctl node add";
    case HEAL_NO_SPACE:
        return "no other node has the space; remove files, or add a node: raftfsctl node add";
    case HEAL_NO_MAJORITY:
        return "that needs a leader, and a majority of replicas that are up to date";
    default:
        return "another replica is catching up first";
    }
}

/* One line for all groups from the first-th on that have its status and its old node. */
static void judge_alike(const struct heal_state *s, const struct zones *zones, unsigned first,
                        GArray *ret)
{
    const struct heal_group *g = &s->groups[first];
    g_autoptr(GString) list = g_string_new(NULL);
    unsigned n = 0;
    for (unsigned i = 0; i < s->n_groups; i++) {
        if (s->groups[i].status != g->status || s->groups[i].from != g->from)
            continue;
        if (i < first)
            return; /* it was in an earlier line */
        n++;
        list_number(list, "", s->groups[i].gid);
        if (g->status == HEAL_REBUILDING)
            g_string_append_printf(list, " on n%u", s->groups[i].to);
    }
    if (g->status == HEAL_REBUILDING)
        findings_add(ret, HEALTH_WELL, "heal-rebuilding", g->from,
                     "n%u: healing rebuilds its replica%s of group%s %s", g->from,
                     n == 1 ? "" : "s", n == 1 ? "" : "s", list->str);
    else
        findings_add(ret, HEALTH_WELL, "heal-blocked", g->from,
                     "n%u cannot be healed in group%s %s: %s", g->from, n == 1 ? "" : "s",
                     list->str, obstacle_text(g->status, zones_name(zones, g->from) != NULL));
}

/* --- zones ------------------------------------------------------------------------------------ */

static bool could_spread(const struct health_view *v, const struct zones *zones,
                         const struct group_place *place)
{
    const struct group_view *g = status_group(v->groups, place->gid);
    struct placement candidates = {.zones = zones};
    struct node_set home = {0};
    uint32_t from, to;
    for (; home.n < place->n_home; home.n++)
        home.ids[home.n] = place->home[home.n].node;
    for (uint32_t i = 0; i < v->members->n_members; i++) {
        const struct member *m = &v->members->members[i];
        const struct msg_node_status_reply *r = reply_of(v, m->node);
        if (!r || m->roles == 0 || (m->roles & MEMBER_DRAINED))
            continue;
        if (node_set_has(&home, m->node) || !g ||
            counter_value(r, COUNTER_disk_room, UNKNOWN) > g->status->bytes)
            placement_add(&candidates, m->node, 0);
    }
    return placement_spread(&candidates, &home, &from, &to);
}

static void judge_zones(const struct health_view *v, const struct zones *zones, GArray *ret)
{
    const struct msg_groups_reply *places = v->groups->places;
    g_autoptr(GString) list = g_string_new(NULL);
    unsigned n = 0;
    for (uint32_t i = 0; places && zones->n > 0 && i < places->n_groups; i++)
        if (could_spread(v, zones, &places->groups[i])) {
            n++;
            list_number(list, "", places->groups[i].gid);
        }
    if (n > 0)
        findings_add(ret, HEALTH_WELL, "shared-zone", 0,
                     "group%s %s: replicas share a zone although they need not; run: raftfsctl "
                     "rebalance",
                     n == 1 ? "" : "s", list->str);
}

/* The loss of such a node is that of a whole zone, which pauses healing (node/member/heal_plan.h). */
static void judge_lone_nodes(const struct health_view *v, const struct zones *zones, GArray *ret)
{
    uint32_t all[NODES_MAX];
    unsigned n = 0;
    for (uint32_t i = 0; i < v->members->n_members && n < NODES_MAX; i++)
        if (v->members->members[i].roles != 0)
            all[n++] = v->members->members[i].node;
    if (n <= PLACEMENT_REPLICAS || zones_count(zones, all, n) > PLACEMENT_REPLICAS)
        return;
    for (unsigned i = 0; i < n; i++) {
        const char *zone = zones_name(zones, all[i]);
        if (zone && reply_of(v, all[i]) && zones_shared(zones, all[i], all, n) == 0)
            findings_add(
                ret, HEALTH_WELL, "lone-in-zone", all[i],
                "n%u is the only node of zone %s, so healing would pause if it failed; add "
                "a second node there: raftfsctl node add --zone %s",
                all[i], zone, zone);
    }
}

void health_judge_healing(const struct health_view *v, GArray *ret)
{
    const struct kv_record *record = record_list_find(v->records, HEAL_RECORD);
    uint64_t after_s = heal_after_of(v, v->members->leader);
    struct heal_state s;
    struct zones zones;
    if (after_s == UNKNOWN)
        return; /* without a leader of group 0 nothing is healed, which other findings explain */
    heal_state_decode(record ? record->value : BYTES_NONE, &s);
    zone_list_make(v->members, v->records, &zones);
    if (after_s == 0)
        judge_off(v, ret);
    else if (s.pause != HEAL_NOT_PAUSED)
        judge_pause(&s, &zones, ret);
    judge_nodes(v, &s, after_s, ret);
    for (unsigned i = 0; i < s.n_groups; i++)
        judge_alike(&s, &zones, i, ret);
    judge_zones(v, &zones, ret);
    if (after_s > 0)
        judge_lone_nodes(v, &zones, ret);
    judge_setting(v, after_s, ret);
}
