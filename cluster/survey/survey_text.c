/* SPDX-License-Identifier: Apache-2.0 */
/* The output of `raftfsctl status`, for people. */
#include <inttypes.h>
#include <string.h>
#include "cluster/base/proto/counters.h"
#include "cluster/base/search.h"
#include "cluster/base/proto/write_stage.h"
#include "cluster/survey/snapshot_list.h"
#include "cluster/survey/status_replicas.h"
#include "cluster/survey/survey.h"
#include "cluster/survey/health/health_rewound.h"
#include "cluster/survey/health/health_slow.h"
#include "cluster/survey/health/unready.h"
#include "cluster/survey/zone_list.h"

static bool has_node_that_went_back(const struct survey *s)
{
    for (unsigned i = 0; i < s->groups.n_nodes; i++)
        if (node_went_back(&s->groups.nodes[i]))
            return true;
    return false;
}

static void head_text(const struct survey *s, GString *out)
{
    g_string_append_printf(out, "cluster %016" PRIx64 ": ", client_cluster(s->client));
    if (s->leader && s->quorum)
        g_string_append_printf(out, "leader n%u, term %" PRIu64 ", %u of %u voters up%s\n",
                               s->leader->answer->node, s->leader->group->term, s->n_up,
                               s->leader->group->n_voters,
                               s->leader->group->lease == LEASE_HOLDS ? ", reads by lease" : "");
    else if (s->leader)
        g_string_append_printf(
            out, "NO QUORUM: n%u leads in term %" PRIu64 " but reaches only %u of %u voters\n",
            s->leader->answer->node, s->leader->group->term, s->n_up, s->leader->group->n_voters);
    else {
        unsigned up = 0, n = 0;
        for (unsigned i = 0; i < s->n; i++) {
            const bool answers = s->seen[i].answer->error == 0;
            up += answers;
            n += answers || !survey_has_left(s, s->nodes[i].node);
        }
        /* If one of two voters is damaged, the other one remembers all (cluster/raft/repair.c). */
        const unsigned lost = n == 2 && s->n_suspect == 1 ? 0 : s->n_suspect;
        if (has_node_that_went_back(s)) {
            g_string_append_printf(
                out,
                "NO LEADER: %u of %u nodes answer, but a node that has gone back "
                "in time does not count; see raftfsctl health\n",
                up, n);
            return;
        }
        g_string_append_printf(out, "NO LEADER: %u of %u nodes answer%s\n", up, n,
                               (up - lost) * 2 > n
                                   ? "; an election should end this in a few seconds"
                                   : ", a quorum needs more than half");
        const bool all_answer = up == n;
        if (lost > 0)
            g_string_append_printf(
                out, "%u of them %s damaged and cannot vote before %s repaired; %s\n", s->n_suspect,
                s->n_suspect == 1 ? "is" : "are", s->n_suspect == 1 ? "it is" : "they are",
                all_answer
                    ? "check their disks and their logs, for a store that gave read errors is "
                      "tried again; if the damage lasts, see raftfs-troubleshooting(7)"
                : s->n_suspect * 2 < n
                    ? "start those that are down"
                    : "start those that are down, with their data directories; if the logs of "
                      "half of the voters or more are damaged, a backup has to be restored");
    }
}

/* "n1, n2" of those that have one of the roles and none of `but_not`. */
static char *list_members(const struct survey *s, unsigned roles, unsigned but_not)
{
    GString *out = g_string_new(NULL);
    for (uint32_t i = 0; i < s->members.reply.n_members; i++) {
        const struct member *m = &s->members.reply.members[i];
        if ((m->roles & roles) && !(m->roles & but_not))
            g_string_append_printf(out, "%sn%u", out->len ? ", " : "", m->node);
    }
    return g_string_free(out, FALSE);
}

static bool in_conf(const struct survey *s, uint32_t node)
{
    return ids_have(s->conf, s->n_conf, node);
}

static void members_text(const struct survey *s, GString *out)
{
    const struct msg_members_reply *r = &s->members.reply;
    if (r->n_members == 0)
        return;
    g_autofree char *voters = list_members(s, MEMBER_VOTER, 0);
    g_autofree char *learners = list_members(s, MEMBER_LEARNER, 0);
    g_autofree char *leaving = list_members(s, MEMBER_LEAVING, MEMBER_VOTER);
    g_autofree char *drained = list_members(s, MEMBER_DRAINED, 0);
    g_string_append_printf(out, "voters %s", voters);
    if (*learners)
        g_string_append_printf(out, "; learners %s", learners);
    if (*leaving)
        g_string_append_printf(out, "; leaving %s", leaving);
    if (*drained)
        g_string_append_printf(out, "; drained %s (raftfsctl node resume)", drained);
    if (r->joint)
        g_string_append(out, "; a change is under way (joint configuration)");
    g_string_append_c(out, '\n');
    for (uint32_t i = 0; i < r->n_members; i++)
        if (!in_conf(s, r->members[i].node))
            g_string_append_printf(
                out, "n%u at %s is not in the configuration of this command, add: peer n%u %s\n",
                r->members[i].node, members_address(&s->members, r->members[i].node),
                r->members[i].node, members_address(&s->members, r->members[i].node));
}

static void up_text(const struct survey *s, const struct surveyed *a, GString *out)
{
    const struct group_status *g = a->group;
    int64_t lag = survey_lag(s, a);
    char lag_text[24] = "-";
    if (lag >= 0)
        g_snprintf(lag_text, sizeof(lag_text), "%" PRId64, lag);
    if (!g) {
        g_string_append(out, "no replica of group 0");
        return;
    }
    g_string_append_printf(out, "%-13s %6" PRIu64 " %10" PRIu64 " %10" PRIu64 " %8s %9" PRIu64,
                           survey_role(s, a), g->term, g->commit, g->applied, lag_text,
                           g->sessions);
    if (a->answer->reply.note.n)
        g_string_append_printf(out, "  %.*s", (int)MIN(a->answer->reply.note.n, 400u),
                               (const char *)a->answer->reply.note.p);
}

/* Only of nodes that are busy with large writes. */
static void saturation_text(const struct status_node *n, GString *out)
{
    const uint64_t ms = counter_value(n->reply, COUNTER_write_wait_ms, 0);
    if (ms >= WRITE_WAIT_BUSY_MS)
        g_string_append_printf(out,
                               "n%u: large writes wait %" PRIu64 " ms; its links are full %" PRIu64
                               "%% of the time, its log is busy %" PRIu64 "%%\n",
                               n->node, ms, counter_value(n->reply, COUNTER_link_busy_percent, 0),
                               counter_value(n->reply, COUNTER_log_busy_percent, 0));
}

static void write_stages_text(const struct status_node *n, GString *out)
{
    for (enum write_stage stage = 0; stage < WRITE_STAGES; stage++) {
        const struct stage_counters c = counter_stage(n->reply, stage);
        if (c.longest_ms >= WRITE_WAIT_BUSY_MS)
            g_string_append_printf(
                out, "n%u: %" PRIu64 " %s for %s (stage %s, longest %" PRIu64 " ms)\n", n->node,
                c.waiting, c.waiting == 1 ? "write waits" : "writes wait",
                write_stage_reason(stage), write_stage_name(stage), c.longest_ms);
    }
}

static void slow_parts_text(const struct survey *s, GString *out)
{
    const struct health_view v = {
        .nodes = s->nodes, .n = s->n, .groups = &s->groups, .members = &s->members.reply};
    g_autoptr(GArray) all = findings_new();
    health_slow(&v, all, all);
    for (guint i = 0; i < all->len; i++)
        g_string_append_printf(out, "%s\n", g_array_index(all, struct finding, i).text);
}

void survey_text(const struct survey *s, GString *out)
{
    int width = (int)strlen("ADDRESS");
    for (unsigned i = 0; i < s->n; i++)
        width = MAX(width, (int)strlen(survey_address(s, &s->seen[i])));
    head_text(s, out);
    members_text(s, out);
    struct zones zones;
    zone_list_make(&s->members.reply, &s->records, &zones);
    zone_list_text(&zones, out);
    const struct status_level l = survey_level(s);
    status_level_text(&l, out);
    g_string_append_printf(out, "%-6s %-*s %-13s %6s %10s %10s %8s %9s  NOTE\n", "NODE", width,
                           "ADDRESS", "ROLE", "TERM", "COMMIT", "APPLIED", "LAG", "SESSIONS");
    for (unsigned i = 0; i < s->n; i++) {
        const struct surveyed *a = &s->seen[i];
        char node[16];
        g_snprintf(node, sizeof(node), "n%u", a->answer->node);
        g_string_append_printf(out, "%-6s %-*s ", node, width, survey_address(s, a));
        if (a->answer->error == 0)
            up_text(s, a, out);
        else if (survey_has_left(s, a->answer->node))
            g_string_append_printf(
                out, "%-13s you can remove its peer line from the configuration of this command",
                "no member");
        else
            g_string_append_printf(out, "%-13s %s", "unreachable", a->answer->msg.text);
        g_string_append_c(out, '\n');
    }
    slow_parts_text(s, out);
    for (unsigned i = 0; i < s->n; i++) {
        saturation_text(&s->nodes[i], out);
        write_stages_text(&s->nodes[i], out);
    }
    status_groups_text(&s->groups, out);
    balance_status_text(s->balance, &s->groups, out);
    unready_text(&s->groups, out);
    if (s->owners.reply.n_owners > 0)
        status_moves_text(&s->groups, &s->owners.reply, out);
    status_replicas_text(&s->groups, out);
    delegation_list_text(&s->delegations, out);
    g_autofree struct snapshot_list *snapshots = g_new(struct snapshot_list, 1);
    snapshot_list_make(&s->records, &s->groups, snapshots);
    snapshot_list_summary(snapshots, out);
}
