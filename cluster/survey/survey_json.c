/* SPDX-License-Identifier: Apache-2.0 */
/* The output of `raftfsctl status --json`. */
#include <inttypes.h>
#include "cluster/survey/snapshot_list.h"
#include "cluster/survey/status_replicas.h"
#include "cluster/survey/survey.h"
#include "cluster/survey/health/unready.h"
#include "cluster/survey/zone_list.h"

static void json_place(struct json *j, const struct survey *s, const struct surveyed *a)
{
    json_number(j, "node", a->answer->node);
    json_string(j, "address", survey_address(s, a));
    json_bool(j, "reachable", a->answer->error == 0);
    if (a->answer->error < 0)
        json_string(j, "error", a->answer->msg.text);
}

static void json_member(struct json *j, const struct survey *s, const struct surveyed *a)
{
    const struct group_status *g = a->group;
    int64_t lag = survey_lag(s, a);
    json_open(j, NULL, '{');
    json_place(j, s, a);
    if (g) {
        json_string(j, "role", survey_role(s, a));
        json_number(j, "term", g->term);
        json_number(j, "first", g->first);
        json_number(j, "last", g->last);
        json_number(j, "persisted", g->persisted);
        json_number(j, "commit", g->commit);
        json_number(j, "applied", g->applied);
        json_bool(j, "suspect", g->suspect);
        if (g->suspect && g->repair_goal > 0)
            json_number(j, "repair_goal", g->repair_goal);
    }
    json_number_or_null(j, "lag", lag >= 0, (uint64_t)lag);
    if (a->follows && a != s->leader)
        json_number(j, "heard_ms", a->follows->heard_ms);
    json_close(j, '}');
}

static void json_ids(struct json *j, const struct survey *s, const char *name, unsigned roles)
{
    json_open(j, name, '[');
    for (uint32_t i = 0; i < s->members.reply.n_members; i++)
        if (s->members.reply.members[i].roles & roles)
            json_number(j, NULL, s->members.reply.members[i].node);
    json_close(j, ']');
}

static const char *lease_name(unsigned lease)
{
    return lease == LEASE_HOLDS ? "holds" : lease == LEASE_ENDED ? "ended" : "off";
}

/* Without a leader this tells how far any node has come. */
static void json_group(struct json *j, const struct survey *s, bool members_only)
{
    struct group_status g = {0};
    for (unsigned i = 0; i < s->n && !s->leader; i++) {
        const struct group_status *other = s->seen[i].group;
        if (!other)
            continue;
        g.term = MAX(g.term, other->term);
        g.commit = MAX(g.commit, other->commit);
        g.applied = MAX(g.applied, other->applied);
        g.sessions = MAX(g.sessions, other->sessions);
        g.n_voters = other->n_voters;
        g.shards = other->shards;
    }
    if (s->leader)
        g = *s->leader->group;
    json_open(j, NULL, '{');
    json_number(j, "gid", 0);
    if (s->leader)
        json_number(j, "leader", s->leader->answer->node);
    else
        json_null(j, "leader");
    json_bool(j, "quorum", s->quorum);
    json_number(j, "term", g.term);
    json_number(j, "commit", g.commit);
    json_number(j, "applied", g.applied);
    json_number(j, "sessions", g.sessions);
    json_number(j, "shards", g.shards);
    json_number(j, "voters", g.n_voters);
    json_number(j, "voters_up", s->n_up);
    status_load_json(status_group(&s->groups, 0), j);
    json_number(j, "suspect", s->n_suspect);
    if (s->leader)
        json_string(j, "lease", lease_name(g.lease));
    json_bool(j, "joint", s->members.reply.joint);
    json_ids(j, s, "voter_ids", MEMBER_VOTER);
    json_ids(j, s, "learner_ids", MEMBER_LEARNER);
    json_ids(j, s, "leaving_ids", MEMBER_LEAVING);
    json_ids(j, s, "drained_ids", MEMBER_DRAINED);
    json_open(j, "members", '[');
    for (unsigned i = 0; i < s->n; i++)
        if (!members_only || !survey_has_left(s, s->nodes[i].node))
            json_member(j, s, &s->seen[i]);
    json_close(j, ']');
    json_close(j, '}');
}

static void json_node(struct json *j, const struct survey *s, const struct surveyed *a)
{
    struct zones zones;
    zone_list_make(&s->members.reply, &s->records, &zones);
    json_open(j, NULL, '{');
    json_place(j, s, a);
    json_bool(j, "drained", member_roles(survey_members(s), a->answer->node) & MEMBER_DRAINED);
    if (zones_name(&zones, a->answer->node))
        json_string(j, "zone", zones_name(&zones, a->answer->node));
    if (a->answer->error == 0) {
        json_bytes(j, "note", a->answer->reply.note);
        json_number(j, "uptime_ms", a->answer->reply.uptime_ms);
        json_number(j, "disk_free", a->answer->reply.disk_free);
        json_open(j, "counters", '{');
        for (uint32_t i = 0; i < a->answer->reply.n_counters; i++) {
            const struct counter *c = &a->answer->reply.counters[i];
            g_autofree char *name = g_strndup((const char *)c->name.p, c->name.n);
            json_number(j, name, c->value);
        }
        json_close(j, '}');
    }
    json_close(j, '}');
}

static void json_owners(struct json *j, const struct survey *s)
{
    const struct msg_config_reply *r = &s->owners.reply;
    if (r->n_owners == 0) {
        json_null(j, "config");
        return;
    }
    json_number(j, "config", r->num);
    json_number(j, "shards", r->n_owners);
    json_number(j, "shards_moving", r->n_pending);
}

static void json_all(struct json *j, const struct survey *s, bool members_only)
{
    json_open(j, NULL, '{');
    json_printf_string(j, "cluster", "%016" PRIx64, client_cluster(s->client));
    const struct status_level l = survey_level(s);
    status_level_json(&l, j);
    json_owners(j, s);
    status_moves_json(&s->groups, j);
    status_replicas_json(&s->groups, j);
    balance_status_json(s->balance, &s->groups, j);
    unready_json(&s->groups, j);
    delegation_list_json(&s->delegations, j);
    g_autofree struct snapshot_list *snapshots = g_new(struct snapshot_list, 1);
    snapshot_list_make(&s->records, &s->groups, snapshots);
    snapshot_list_json(snapshots, "catalog", j);
    json_bool(j, "catalog_known", s->has_records);
    json_open(j, "groups", '[');
    json_group(j, s, members_only);
    status_groups_json(&s->groups, j);
    json_close(j, ']');
    json_open(j, "nodes", '[');
    for (unsigned i = 0; i < s->n; i++)
        if (!members_only || !survey_has_left(s, s->nodes[i].node))
            json_node(j, s, &s->seen[i]);
    json_close(j, ']');
    json_close(j, '}');
}

void survey_json(const struct survey *s, struct json *j)
{
    json_all(j, s, false);
}

void survey_members_json(const struct survey *s, struct json *j)
{
    json_all(j, s, true);
}
