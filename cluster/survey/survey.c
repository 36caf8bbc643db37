/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/survey/survey.h"

#include <string.h>
#include <time.h>
#include "cluster/base/clock.h"
#include "cluster/base/level.h"
#include "cluster/base/proto/counters.h"
#include "cluster/base/proto/restoring.h"
#include "cluster/base/net/tls.h"
#include "cluster/client/await.h"
#include "cluster/client/query.h"
#include "cluster/survey/places.h"
#include "cluster/survey/records.h"
#include "cluster/survey/health/redundancy.h"

/* A voter counts as up if the leader heard it within this time. If we could not reach it ourselves,
 * the leader must have heard it at the last heartbeats. */
#define HEARD_MS_MAX   3000
#define HEARD_MS_DOUBT 500
/* How long to ask which other nodes there are. */
#define LEARN_MS 300
/* A healthy cluster changes leaders now and then. So long a survey tries to get a picture without that. */
#define SETTLE_MS       500
#define SETTLE_PAUSE_US 50000
#define RESTORING_MS    1000

static struct surveyed *find_seen(struct survey *s, uint32_t node)
{
    for (unsigned i = 0; i < s->n; i++)
        if (s->seen[i].answer->node == node)
            return &s->seen[i];
    return NULL;
}

/* A learner is heard as well, but does not count. */
static bool is_voter(const struct survey *s, uint32_t node)
{
    const struct msg_members_reply *r = &s->members.reply;
    return r->n_members == 0 || (member_roles(r, node) & MEMBER_VOTER);
}

static void find_leader(struct survey *s)
{
    for (unsigned i = 0; i < s->n; i++) {
        const struct group_status *g = s->seen[i].group;
        s->n_suspect += g && g->suspect;
        if (g && g->role == ROLE_LEADER && (!s->leader || g->term > s->leader->group->term))
            s->leader = &s->seen[i];
    }
}

static void status_judge(struct survey *s, unsigned timeout_ms)
{
    find_leader(s);
    if (!s->leader)
        return;
    struct errmsg msg;
    const struct group_status *g = s->leader->group;
    uint32_t leader = s->leader->answer->node;
    if (members_ask_node(s->client, leader, timeout_ms, &s->members, &msg) < 0)
        s->members = (struct members){0}; /* it has gone meanwhile: all are taken for voters */
    s->n_up = is_voter(s, leader);
    for (uint32_t i = 0; i < g->n_members; i++) {
        const struct member_status *m = &g->members[i];
        struct surveyed *a = find_seen(s, m->node);
        if (a)
            a->follows = m;
        uint64_t max_ms = a && a->answer->error == 0 ? HEARD_MS_MAX : HEARD_MS_DOUBT;
        s->n_up +=
            m->node != leader && m->heard_ms <= max_ms && !m->suspect && is_voter(s, m->node);
    }
    s->quorum = s->n_up * 2 > g->n_voters;
    /* The leader answers only after a quorum has confirmed that it leads, so do not ask without
     * one. */
    if (s->quorum && owners_get_node(s->client, leader, timeout_ms, &s->owners, &msg) < 0)
        owners_finish(&s->owners);
    if (s->owners.reply.n_owners > 0)
        s->groups.config = &s->owners.reply;
    if (s->owners.reply.n_groups > 0)
        s->balance = balance_status_of_node(s->client, leader, timeout_ms);
}

/* The leader, or without one the node that has applied most of group 0. NULL: none has answered. */
static const struct surveyed *best_node(const struct survey *s)
{
    const struct surveyed *best = s->leader;
    for (unsigned i = 0; i < s->n && !s->leader; i++)
        if (s->seen[i].group && (!best || s->seen[i].group->applied > best->group->applied))
            best = &s->seen[i];
    return best;
}

/* Asks that node where the groups live, and for the records. */
static void ask_places(struct survey *s, unsigned timeout_ms)
{
    const struct surveyed *best = best_node(s);
    struct errmsg msg;
    if (best && places_ask(s->client, best->answer->node, timeout_ms, &s->places_arena, &s->places,
                           &msg) == 0)
        status_groups_place(&s->groups, &s->places);
    if (best && !s->leader)
        (void)!members_ask_node(s->client, best->answer->node, timeout_ms, &s->members_guess, &msg);
    if (best)
        s->has_records = record_list_ask(s->client, best->answer->node, timeout_ms,
                                         &s->places_arena, &s->records, &msg) == 0;
    if (best && client_level(s->client) >= LEVEL_11)
        (void)CLIENT_QUERY(s->client, best->answer->node, timeout_ms, evicted_list,
                           &(struct msg_evicted_list){0}, evicted_list_reply, &s->places_arena,
                           &s->evicted, NULL);
}

/* Asks for the list of delegations, but only the nodes whose counters show some, or lost ones. */
static void ask_delegations(struct survey *s, unsigned timeout_ms)
{
    for (unsigned i = 0; i < s->n; i++) {
        const struct msg_node_status_reply *r = s->nodes[i].reply;
        if (r && (counter_value(r, COUNTER_delegations, 0) ||
                  counter_value(r, COUNTER_delegation_losses, 0)))
            delegation_list_ask(&s->delegations, s->client, s->nodes[i].node, timeout_ms);
    }
}

const struct msg_members_reply *survey_members(const struct survey *s)
{
    return s->leader ? &s->members.reply : &s->members_guess.reply;
}

static bool is_member(const struct msg_members_reply *r, uint32_t node)
{
    return r->n_members == 0 || member_find(r, node);
}

/* Where the client looked for the nodes. */
struct addresses {
    unsigned n;
    uint32_t nodes[NODES_MAX];
    const char *at[NODES_MAX];
};

static bool missed_a_member(const struct survey *s, const struct addresses *asked)
{
    const struct members *m = s->leader ? &s->members : &s->members_guess;
    for (uint32_t i = 0; i < m->reply.n_members; i++) {
        uint32_t id = m->reply.members[i].node;
        const struct status_node *n = status_node(&s->groups, id);
        bool tried = n && n->reply;
        for (unsigned k = 0; k < asked->n && !tried; k++)
            tried = asked->nodes[k] == id && strcmp(asked->at[k], members_address(m, id)) == 0;
        if (!tried)
            return true;
    }
    return false;
}

/* True: some member was not asked, or not at the address that best_node knows. It may be the leader. */
static bool survey_once(struct client *c, unsigned timeout_ms, struct survey *s)
{
    struct errmsg msg;
    struct addresses asked;
    *s = (struct survey){.client = c};
    /* By this the client learns of nodes that joined since. Whether there is a leader is seen
     * below. */
    (void)!client_find_leader(c, LEARN_MS, &msg);
    asked.n = client_nodes(c, asked.nodes, NODES_MAX);
    for (unsigned i = 0; i < asked.n; i++)
        asked.at[i] = client_node_address(c, asked.nodes[i]);
    answers_ask(c, timeout_ms, &s->answers);
    s->n = answers_nodes(&s->answers, s->nodes);
    status_groups_make(&s->groups, s->nodes, s->n, HEARD_MS_MAX);
    for (unsigned i = 0; i < s->n; i++)
        s->seen[i] = (struct surveyed){.answer = &s->answers.all[i],
                                       .group = status_replica(&s->nodes[i], 0)};
    status_judge(s, timeout_ms);
    ask_places(s, timeout_ms);
    ask_delegations(s, timeout_ms);
    detours_ask(c, s->nodes, s->n, timeout_ms, &s->detours);
    older_mounts_ask(c, s->nodes, s->n, timeout_ms, &s->older_mounts);
    refused_programs_ask(c, s->nodes, s->n, timeout_ms, &s->refused_programs);
    return missed_a_member(s, &asked);
}

/* All members answer, and some group looks as it does for a moment when its leader changes. */
static bool is_in_transition(const struct survey *s)
{
    bool changing = false;
    for (unsigned i = 0; i < s->n; i++)
        if (!s->nodes[i].reply && is_member(survey_members(s), s->nodes[i].node))
            return false;
    for (guint i = 0; i < s->groups.all->len; i++) {
        const struct group_view *v = &g_array_index(s->groups.all, struct group_view, i);
        struct replica_view all[NODES_MAX];
        unsigned n =
            status_group_in_use(&s->groups, v->gid) ? redundancy_members(&s->groups, v, all) : 0;
        for (unsigned k = 0; k < n; k++)
            changing |= replica_votes(&all[k].is) && (all[k].is.state == REPLICA_CONNECTING ||
                                                      all[k].is.state == REPLICA_BEHIND);
    }
    return changing;
}

void survey_take(struct client *c, unsigned timeout_ms, struct survey *ret)
{
    uint32_t conf[NODES_MAX];
    unsigned n_conf = client_nodes(c, conf, NODES_MAX);
    /* The client tries an address that it has learnt only after the old one has failed again. */
    for (unsigned tries = 0; survey_once(c, timeout_ms, ret) && tries < 2; tries++) {
        (void)!client_learn_nodes(c, best_node(ret)->answer->node, NULL);
        survey_finish(ret);
    }
    uint64_t until_ns = clock_deadline(SETTLE_MS);
    while (is_in_transition(ret) && await_again(until_ns, SETTLE_PAUSE_US)) {
        survey_finish(ret);
        (void)survey_once(c, timeout_ms, ret);
    }
    ret->n_conf = n_conf;
    memcpy(ret->conf, conf, n_conf * sizeof(conf[0]));
}

const char *survey_role(const struct survey *s, const struct surveyed *a)
{
    unsigned roles = member_roles(&s->members.reply, a->answer->node);
    return (roles & ~(unsigned)MEMBER_DRAINED) == MEMBER_LEARNER ? "learner"
                                                                 : status_role(a->group->role);
}

/* After each failure the client turns to the other address that it knows, which may be an old one. */
const char *survey_address(const struct survey *s, const struct surveyed *a)
{
    const uint32_t node = a->answer->node;
    const char *expected = members_address(s->leader ? &s->members : &s->members_guess, node);
    return a->answer->error < 0 && expected[0] ? expected : client_node_address(s->client, node);
}

bool survey_has_left(const struct survey *s, uint32_t node)
{
    return !is_member(survey_members(s), node);
}

int64_t survey_lag(const struct survey *s, const struct surveyed *a)
{
    if (!s->leader)
        return -1;
    uint64_t last = s->leader->group->last;
    uint64_t has = a == s->leader ? last : a->follows ? a->follows->match : UINT64_MAX;
    /* The leader's list ends after 2 * VOTERS_MAX members; the further learners speak for themselves. */
    if (has == UINT64_MAX && a->group && s->leader->group->n_members == 2 * VOTERS_MAX)
        has = a->group->persisted;
    if (has == UINT64_MAX)
        return -1;
    return has < last ? (int64_t)(last - has) : 0;
}

struct status_level survey_level(const struct survey *s)
{
    struct status_level l;
    struct status_node members[NODES_MAX];
    unsigned n = 0;
    for (unsigned i = 0; i < s->n; i++)
        if (s->nodes[i].reply || !survey_has_left(s, s->nodes[i].node))
            members[n++] = s->nodes[i];
    status_level_make(&l, members, n);
    l.held = record_list_find(&s->records, LEVEL_HOLD_RECORD) != NULL;
    return l;
}

bool survey_well(const struct survey *s)
{
    return s->leader && s->quorum && status_groups_well(&s->groups);
}

bool survey_serves(const struct survey *s)
{
    for (guint i = 0; i < s->groups.all->len; i++) {
        const struct group_view *v = &g_array_index(s->groups.all, struct group_view, i);
        if (!v->quorum && status_group_in_use(&s->groups, v->gid))
            return false;
    }
    return s->leader && s->quorum;
}

static bool is_restoring(const struct survey *s)
{
    struct txn t CLEANUP(txn_finish) = {0};
    if (!survey_serves(s))
        return false;
    txn_get(&t, restoring_key());
    return txn_run(s->client, &t, RESTORING_MS, NULL) == 0 && t.reply.n_reads == 1 &&
           restoring_state(t.reply.reads[0].value) == RESTORING;
}

static void see_certificates(struct client *c, struct health_view *v)
{
    struct tls_ctx *tls = client_tls(c);
    if (!tls || tls_ctx_self(tls)->role == ROLE_NODE) /* a node reports its own */
        return;
    v->cert_name = tls_ctx_self(tls)->name;
    tls_ctx_ends(tls, &v->cert_ends, &v->authority_ends);
}

void survey_judge(const struct survey *s, GArray *ret)
{
    struct status_node nodes[NODES_MAX];
    const char *errors[NODES_MAX];
    const struct status_level level = survey_level(s);
    struct health_view v = {.nodes = nodes,
                            .errors = errors,
                            .groups = &s->groups,
                            .level = &level,
                            .now_s = (uint64_t)time(NULL),
                            .members = survey_members(s),
                            .records = &s->records,
                            .restoring = is_restoring(s),
                            .detours = &s->detours,
                            .evicted = &s->evicted,
                            .older_mounts = &s->older_mounts,
                            .refused_programs = &s->refused_programs,
                            .balance = s->balance,
                            .delegations = &s->delegations};
    see_certificates(s->client, &v);
    for (unsigned i = 0; i < s->n; i++) {
        if (!is_member(v.members, s->nodes[i].node))
            continue;
        errors[v.n] = s->seen[i].answer->error ? s->seen[i].answer->msg.text : NULL;
        nodes[v.n++] = s->nodes[i];
    }
    health_judge(&v, ret);
}

void survey_finish(struct survey *s)
{
    status_groups_finish(&s->groups);
    answers_finish(&s->answers);
    members_finish(&s->members);
    members_finish(&s->members_guess);
    owners_finish(&s->owners);
    arena_finish(&s->places_arena);
    delegation_list_finish(&s->delegations);
    detours_finish(&s->detours);
    older_mounts_finish(&s->older_mounts);
    refused_programs_finish(&s->refused_programs);
    g_free(TAKE(s->balance));
}
