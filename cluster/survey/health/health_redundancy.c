/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/survey/health/health_redundancy.h"

#include <errno.h>
#include "cluster/survey/detours.h"
#include "cluster/survey/health/health_refused.h"
#include "cluster/survey/health/health_rewound.h"
#include "cluster/survey/health/health_zones.h"
#include "cluster/survey/health/unready.h"
#include "cluster/survey/records.h"

#define REPLICAS 3

static const struct group_view *group_at(const struct health_view *v, guint i)
{
    return &g_array_index(v->groups->all, struct group_view, i);
}

static void append_node(GString *list, uint32_t node)
{
    g_string_append_printf(list, "%sn%u", list->len ? ", " : "", node);
}

/* Known to the cluster, but neither voter nor learner. */
static bool is_half_member(const struct health_view *v, uint32_t node)
{
    const struct member *m = member_find(v->members, node);
    return m && m->roles == 0;
}

static unsigned count_members(const struct health_view *v)
{
    unsigned n = 0;
    for (unsigned i = 0; i < v->n; i++)
        n += !is_half_member(v, v->nodes[i].node);
    return n;
}

/* The leader knows; without one group 0 does; if nobody does, any node may. */
static bool votes_in(const struct health_view *v, const struct group_view *g, uint32_t node)
{
    struct replica_view all[NODES_MAX];
    const struct group_place *p = status_place(v->groups, g->gid);
    const struct member *m = member_find(v->members, node);
    unsigned n = g->leader ? redundancy_members(v->groups, g, all) : 0;
    for (unsigned i = 0; i < n; i++)
        if (all[i].is.node == node)
            return replica_votes(&all[i].is);
    if (g->leader)
        return false;
    for (uint32_t i = 0; p && i < p->n_held; i++)
        if (p->held[i].node == node)
            return true;
    return !p && (g->gid != 0 || !m || (m->roles & (MEMBER_VOTER | MEMBER_LEAVING)));
}

static bool is_needed(const struct health_view *v, uint32_t node)
{
    for (guint i = 0; i < v->groups->all->len; i++)
        if (status_group_in_use(v->groups, group_at(v, i)->gid) &&
            votes_in(v, group_at(v, i), node))
            return true;
    return v->groups->all->len == 0;
}

/* Whether a leader hears a node that does not answer us. If so, the network path from here is at
 * fault, not the node. */
static bool is_heard_by_others(const struct health_view *v, uint32_t node)
{
    for (guint i = 0; i < v->groups->all->len; i++) {
        struct replica_view all[NODES_MAX];
        const struct group_view *g = group_at(v, i);
        unsigned n = redundancy_members(v->groups, g, all);
        for (unsigned k = 0; k < n; k++)
            if (all[k].is.node == node && all[k].is.state != REPLICA_DOWN &&
                status_node(v->groups, g->leader)->readiness)
                return true;
    }
    for (unsigned i = 0; i < v->n; i++) {
        const struct msg_readiness_reply *r = v->nodes[i].readiness;
        const struct group_status *first = status_replica(&v->nodes[i], 0);
        bool linked = r && first && first->leader == node;
        for (uint32_t k = 0; linked && k < r->n_unlinked; k++)
            linked = r->unlinked[k].node != node;
        if (linked)
            return true;
    }
    return false;
}

/* The node runs, and does not accept this certificate or configuration file, or the other way round. */
static bool is_refusal(int err)
{
    return err == -ERR_TLS || err == -ERR_DENIED || err == -ERR_WRONG_CLUSTER ||
           err == -ERR_REMOVED;
}

/* A machine on which no raftfsd listens refuses the connection. Only the text tells that from other failures. */
static bool may_be_blocked(int err, const char *text)
{
    return err == -ERR_TIMEOUT ||
           (err == -ERR_UNREACHABLE && text &&
            (strstr(text, strerror(EHOSTUNREACH)) || strstr(text, strerror(ENETUNREACH))));
}

/* --- causes ----------------------------------------------------------------------------------- */

static void judge_silent(const struct health_view *v, unsigned i, GArray *first, GArray *rest)
{
    const struct status_node *n = &v->nodes[i];
    const struct group_view *zero = status_group(v->groups, 0);
    bool needed = is_needed(v, n->node);
    const bool can_change_members = zero && redundancy_serves(v->groups, zero);
    const char *advice = "start raftfsd there";
    const bool is_heard = is_heard_by_others(v, n->node);
    const char *first_step = !is_heard && may_be_blocked(n->error, v->errors[i])
                                 ? "check its machine, the network and any firewall; otherwise "
                                 : "";
    if (is_heard)
        advice = "other nodes can reach it, so check the network from here, and its peer line";
    else if (n->error == -ERR_FORMAT)
        advice = "install the version of the other nodes there, and restart it";
    else if (is_refusal(n->error))
        advice = "check the certificates and the configuration file, here and there";
    else if (can_change_members && node_is_given_up(v->groups, n->node))
        advice =
            "if it was given up with --vote-without, which a node still has: raftfsctl node "
            "replace. "
            "If it is started instead, it drops the writes that only it has, or stops as diverged; "
            "raftfsctl-rescue(8) can save them first. If it has served since, start it, and remove "
            "that option";
    else if (can_change_members)
        advice = needed ? "start raftfsd there, or if it is lost: raftfsctl node replace"
                        : "start raftfsd there, or if it is lost: raftfsctl node remove";
    findings_add(needed ? first : rest, HEALTH_DEGRADED, "node-down", n->node,
                 "n%u does not answer (%s); %s%s", n->node, v->errors[i], first_step, advice);
}

static void judge_presence(const struct health_view *v, unsigned i, GArray *first, GArray *rest)
{
    const struct status_node *n = &v->nodes[i];
    const struct member *m = member_find(v->members, n->node);
    if (health_refused_node(v, n->node, is_needed(v, n->node) ? first : rest))
        return;
    if (is_half_member(v, n->node)) {
        findings_add(rest, HEALTH_WELL, "half-member", n->node,
                     "n%u is being added or removed; if that command was interrupted, repeat it",
                     n->node);
    } else if (m && (m->roles & MEMBER_DRAINED)) {
        bool missed = !n->reply && is_needed(v, n->node);
        const char *roll = record_list_find(v->records, ROLL_RECORD)
                               ? " (but an upgrade roll is unfinished: see raftfsctl upgrade)"
                               : "";
        findings_add(missed ? first : rest, HEALTH_DEGRADED, "drained", n->node,
                     "n%u is drained: it %s; when its maintenance is over%s: raftfsctl "
                     "node resume n%u%s",
                     n->node, n->reply ? "leads nothing" : "does not answer",
                     n->reply ? "" : ", start raftfsd there, then", n->node, roll);
    } else if (!n->reply) {
        judge_silent(v, i, first, rest);
    }
}

static void judge_replicas(const struct health_view *v, GArray *first, GArray *rest)
{
    g_autoptr(GArray) all = unready_find(v->groups);
    for (guint i = 0; i < all->len; i++) {
        const struct unready *u = &g_array_index(all, struct unready, i);
        bool disk = u->state == REPLICA_DISK_FULL || u->state == REPLICA_DISK_HUNG;
        bool store = u->state == REPLICA_DAMAGED || replica_is_halted(u->state);
        if (!u->answers && status_node(v->groups, u->node))
            continue; /* judge_presence has said why */
        if (u->went_back)
            continue; /* health_rewound has */
        g_autoptr(GString) text = g_string_new(NULL);
        unready_describe(u, text);
        if (u->state == REPLICA_DOWN)
            g_string_append(text, "; check the network between the nodes");
        else if (u->state == REPLICA_DISK_FULL)
            g_string_append(text, "; give it more space");
        else if (u->state == REPLICA_NO_ROOM)
            g_string_append(text, "; give it more space, or remove files from the cluster");
        else if (u->state == REPLICA_ROOM_NO_MAJORITY)
            g_string_append(text, "; it removes that store once a majority serves without it: "
                                  "bring the other members back, or give it more space");
        else if (u->state == REPLICA_ROOM_UNVERIFIED)
            g_string_append(text, "; it removes that store once the leader has read all of its own "
                                  "without damage: wait, or give it more space");
        else if (u->state == REPLICA_DISK_HUNG)
            g_string_append(text,
                            "; check the disk. A node that answers is not healed: if the disk "
                            "is broken, kill its raftfsd");
        findings_add(u->needed ? first : rest,
                     u->needed || disk || store ? HEALTH_DEGRADED : HEALTH_WELL,
                     u->state == REPLICA_DOWN ? "cut-off" : replica_state_name(u->state), u->node,
                     "%s", text->str);
    }
}

/* Both count in one group, and may have to elect a leader. */
static bool need_each_other(const struct health_view *v, uint32_t a, uint32_t b)
{
    for (guint i = 0; i < v->groups->all->len; i++) {
        struct replica_view all[NODES_MAX];
        const struct group_view *g = group_at(v, i);
        unsigned n = redundancy_members(v->groups, g, all), found = 0;
        for (unsigned k = 0; k < n; k++)
            found += (all[k].is.node == a || all[k].is.node == b) &&
                     (!g->leader || replica_counts(&all[k].is));
        if (found == 2 && status_group_in_use(v->groups, g->gid))
            return true;
    }
    return false;
}

static void judge_links(const struct health_view *v, unsigned i, GArray *first)
{
    uint32_t node = v->nodes[i].node;
    g_autoptr(GString) others = g_string_new(NULL);
    for (unsigned k = i + 1; k < v->n; k++)
        if (redundancy_unlinked(v->groups, node, v->nodes[k].node) &&
            !detours_connect(v->detours, node, v->nodes[k].node) &&
            need_each_other(v, node, v->nodes[k].node))
            append_node(others, v->nodes[k].node);
    if (others->len == 0)
        return;
    findings_add(first, HEALTH_DEGRADED, "no-link", node,
                 "n%u has no connection to %s; if that lasts, check the network between them", node,
                 others->str);
}

/* Beyond VOTERS_MAX nodes, learners are the rule. */
static void judge_learners(const struct health_view *v, GArray *rest)
{
    const struct group_view *zero = status_group(v->groups, 0);
    g_autoptr(GString) list = g_string_new(NULL);
    for (uint32_t i = 0; i < v->members->n_members; i++)
        if ((v->members->members[i].roles & MEMBER_LEARNER) &&
            !health_zones_explain_learner(v, v->members->members[i].node))
            append_node(list, v->members->members[i].node);
    if (list->len > 0 && zero && zero->status->n_voters < VOTERS_MAX)
        findings_add(rest, HEALTH_WELL, "learner", 0, "learners, which do not vote in group 0: %s",
                     list->str);
}

/* --- effects ---------------------------------------------------------------------------------- */

enum effect {
    EFFECT_NONE,
    EFFECT_TOO_FEW_UP,
    EFFECT_TOO_FEW_WRITE,
    EFFECT_TOO_FEW_COUNT,
    EFFECT_ELECTION,
    EFFECT_UNKNOWN,
    EFFECT_NO_SPARE,
    EFFECT_TWO_NODES,
    EFFECT_FEW_VOTERS,
    EFFECT_FEW_REPLICAS,
    EFFECT_GROWING,
    EFFECT_UNUSED,
    EFFECTS
};

/* What follows the list of groups, for one of them and for several. */
static const struct {
    enum health how;
    const char *kind, *one, *several, *advice;
} effects[EFFECTS] = {
    [EFFECT_TOO_FEW_UP] = {HEALTH_DOWN, "no-quorum", "does not serve: too few of its nodes are up",
                           "do not serve: too few of their nodes are up", ""},
    [EFFECT_TOO_FEW_WRITE] = {HEALTH_DOWN, "no-quorum",
                              "does not serve: too few of its nodes are up and can write",
                              "do not serve: too few of their nodes are up and can write", ""},
    [EFFECT_TOO_FEW_COUNT] = {HEALTH_DOWN, "no-quorum",
                              "does not serve: too few of its replicas count",
                              "do not serve: too few of their replicas count", ""},
    [EFFECT_ELECTION] = {HEALTH_DOWN, "no-leader", "has no leader", "have no leader",
                         "; an election should end this in a few seconds"},
    [EFFECT_UNKNOWN] = {HEALTH_DEGRADED, "leader-unreachable", "has a leader that does not answer",
                        "have leaders that do not answer", " here"},
    [EFFECT_NO_SPARE] = {HEALTH_DEGRADED, "last-majority", "stops if one more of its nodes fails",
                         "stop if one more of their nodes fails", ""},
    [EFFECT_TWO_NODES] = {HEALTH_DEGRADED, "few-nodes", "stops if one node fails",
                          "stop if one node fails",
                          ": the cluster has only two; add a third: raftfsctl node add"},
    [EFFECT_FEW_VOTERS] = {HEALTH_DEGRADED, "few-voters", "stops if one node fails", "",
                           ": it has fewer than 3 voters; make a learner one: raftfsctl node "
                           "promote"},
    [EFFECT_FEW_REPLICAS] = {HEALTH_DEGRADED, "few-replicas", "has fewer than 3 replicas",
                             "have fewer than 3 replicas", "; run: raftfsctl rebalance"},
    [EFFECT_GROWING] = {HEALTH_DEGRADED, "few-replicas", "has fewer than 3 replicas",
                        "have fewer than 3 replicas", "; more are on the way"},
    [EFFECT_UNUSED] = {HEALTH_WELL, "unused-group", "does not serve", "do not serve",
                       "; no files are stored there"},
};

static bool misses(const struct health_view *v, const struct group_view *g, unsigned i)
{
    return !v->nodes[i].reply && votes_in(v, g, v->nodes[i].node) &&
           !is_heard_by_others(v, v->nodes[i].node);
}

static bool is_full(const struct health_view *v, const struct group_view *g, unsigned i)
{
    const struct status_node *n = &v->nodes[i];
    return status_replica(n, g->gid) && replica_own_state(n, g->gid) == REPLICA_DISK_FULL &&
           votes_in(v, g, n->node);
}

/* A vote must be written to the disk before it is given. */
static bool can_vote(unsigned state)
{
    return !replica_is_halted(state) && state != REPLICA_DISK_FULL && state != REPLICA_DISK_HUNG;
}

static enum effect outage_of(const struct health_view *v, const struct group_view *g)
{
    unsigned missing = 0, full = 0, able = 0;
    bool led = false;
    for (unsigned i = 0; i < v->n; i++) {
        const struct group_status *s = status_replica(&v->nodes[i], g->gid);
        const struct status_node *leader = s ? status_node(v->groups, s->leader) : NULL;
        missing += misses(v, g, i);
        full += is_full(v, g, i);
        const unsigned state = s ? replica_own_state(&v->nodes[i], g->gid) : REPLICA_DOWN;
        able += s && (!s->suspect || s->n_voters == 2 || state == REPLICA_DAMAGED) &&
                can_vote(state) && votes_in(v, g, v->nodes[i].node);
        led |= leader && !leader->reply && is_heard_by_others(v, leader->node);
    }
    if (!g->leader && led)
        return EFFECT_UNKNOWN;
    if (!g->leader && able * 2 > g->status->n_voters)
        return EFFECT_ELECTION;
    if (full > 0)
        return EFFECT_TOO_FEW_WRITE;
    return missing > 0 ? EFFECT_TOO_FEW_UP : EFFECT_TOO_FEW_COUNT;
}

static enum effect effect_on(const struct health_view *v, const struct group_view *g)
{
    const struct group_place *p = status_place(v->groups, g->gid);
    bool serves = redundancy_serves(v->groups, g);
    unsigned members = count_members(v);
    if (!status_group_in_use(v->groups, g->gid))
        return serves ? EFFECT_NONE : EFFECT_UNUSED;
    if (!serves)
        return outage_of(v, g);
    if (members == 1 || redundancy_has_spare(v->groups, g))
        return EFFECT_NONE;
    if (g->status->n_voters >= REPLICAS)
        return EFFECT_NO_SPARE;
    if (members < REPLICAS)
        return EFFECT_TWO_NODES;
    if (g->gid == 0)
        return EFFECT_FEW_VOTERS;
    return p && p->n_home >= REPLICAS ? EFFECT_GROWING : EFFECT_FEW_REPLICAS;
}

/* Appends the advice with the nodes that have this fault in any of the groups, if there are some. */
static void advise(const struct health_view *v, const struct gid_list *groups,
                   bool (*has_fault)(const struct health_view *, const struct group_view *,
                                     unsigned),
                   const char *advice, GString *out)
{
    g_autoptr(GString) nodes = g_string_new(NULL);
    for (unsigned i = 0; i < v->n; i++) {
        bool found = false;
        for (unsigned k = 0; k < groups->n && !found; k++)
            found = has_fault(v, status_group(v->groups, groups->gids[k]), i);
        if (found)
            append_node(nodes, v->nodes[i].node);
    }
    if (nodes->len > 0)
        g_string_append_printf(out, "; %s %s", advice, nodes->str);
}

static void judge_groups(const struct health_view *v, GArray *first, GArray *rest)
{
    struct gid_list hit[EFFECTS] = {0};
    for (guint i = 0; i < v->groups->all->len; i++)
        gid_list_add(&hit[effect_on(v, group_at(v, i))], group_at(v, i)->gid);
    for (unsigned e = EFFECT_NONE + 1; e < EFFECTS; e++) {
        if (hit[e].n == 0)
            continue;
        g_autofree char *groups = gid_list_text(&hit[e]);
        g_autoptr(GString) nodes = g_string_new(NULL);
        if (e == EFFECT_TOO_FEW_UP || e == EFFECT_TOO_FEW_WRITE) {
            advise(v, &hit[e], misses, "start", nodes);
            if (e == EFFECT_TOO_FEW_UP && nodes->len > 0)
                g_string_append(nodes, " (if that fails, see raftfs-troubleshooting(7))");
            advise(v, &hit[e], is_full, "free disk space on", nodes);
        }
        findings_add(effects[e].how == HEALTH_WELL ? rest : first, effects[e].how, effects[e].kind,
                     0, "%s %s%s%s", groups, hit[e].n == 1 ? effects[e].one : effects[e].several,
                     effects[e].advice, nodes->str);
    }
}

void health_redundancy(const struct health_view *v, GArray *first, GArray *rest)
{
    for (unsigned i = 0; i < v->n; i++)
        judge_presence(v, i, first, rest);
    for (unsigned i = 0; i < v->n; i++)
        health_rewound(&v->nodes[i], first);
    judge_replicas(v, first, rest);
    for (unsigned i = 0; i < v->n; i++)
        judge_links(v, i, first);
    judge_learners(v, rest);
    judge_groups(v, first, rest);
    if (v->groups->all->len == 0)
        findings_add(first, HEALTH_DOWN, "no-quorum", 0, "no node answers");
}
