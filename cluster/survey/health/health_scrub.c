/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/survey/health/health_scrub.h"

#include <inttypes.h>
#include "cluster/base/text/duration.h"
#include "cluster/survey/health/age.h"
#include "cluster/survey/health/finding.h"
#include "cluster/survey/health/health_pages.h"

/* --- issues ----------------------------------------------------------------------------------- */

static char *where_of(const struct scrub_issue *i)
{
    if (i->unit < SCRUB_UNIT_OWN)
        return g_strdup_printf("shard %u", i->unit);
    return g_strdup(i->unit == SCRUB_UNIT_OWN ? "the group's own rows" : "a table file");
}

static const char *outcome_of(const struct scrub_issue *i)
{
    switch (i->outcome) {
    case SCRUB_PENDING:
        return "it will be repaired once the scrub has verified the other replicas";
    case SCRUB_REPAIRED:
        return "it was repaired from the other replicas; check that node's disk and memory";
    case SCRUB_VANISHED:
        return "a second check found it intact; check that node's disk and memory";
    case SCRUB_TOO_FEW:
        return "it was not repaired, as the group has fewer than three replicas; see \"Scrub\" in "
               "raftfs-troubleshooting(7)";
    case SCRUB_SEVERAL:
        return "it was not repaired, as the group has more damage; the nodes may have repaired it "
               "since, so run raftfsctl scrub again; see \"Scrub\" in raftfs-troubleshooting(7)";
    case SCRUB_UNSAFE:
        return "it was not repaired, as a replica was away, drained or behind; when all are back, "
               "run: raftfsctl scrub";
    default:
        return "its repair failed; check that node's disk and free space, or replace it (raftfsctl "
               "node replace)";
    }
}

void scrub_issue_judge(const struct scrub_issue *i, GArray *ret)
{
    g_autofree char *where = where_of(i);
    const bool open = scrub_issue_is_open(i);
    if (i->damage == SCRUB_INTACT)
        findings_add(ret, HEALTH_WELL, "scrub-unverified", i->node,
                     "n%u: its replica of group %u was away, so the scrub did not verify it; run: "
                     "raftfsctl scrub",
                     i->node, i->gid);
    else if (i->damage == SCRUB_NO_MAJORITY)
        findings_add(ret, HEALTH_DEGRADED, "scrub-damaged", 0,
                     "the replicas of group %u differ in %s, and no majority agrees; raftfsctl "
                     "check names the keys; see \"Scrub\" in raftfs-troubleshooting(7)",
                     i->gid, where);
    else
        findings_add(ret, open ? HEALTH_DEGRADED : HEALTH_WELL,
                     open ? "scrub-damaged" : "scrub-repaired", i->node,
                     "n%u: the scrub found its replica of group %u %s in %s; %s", i->node, i->gid,
                     i->damage == SCRUB_UNREADABLE ? "unreadable" : "different from the others",
                     where, outcome_of(i));
}

/* A replica that has moved away, or whose node was removed, needs no care. */
static bool is_current(const struct health_view *v, const struct scrub_issue *issue)
{
    const struct group_place *place = status_place(v->groups, issue->gid);
    bool found = issue->node == 0;
    for (uint32_t i = 0; place && i < place->n_home; i++)
        found |= place->home[i].node == issue->node;
    for (uint32_t i = 0; place && i < place->n_held; i++)
        found |= place->held[i].node == issue->node;
    for (unsigned i = 0; !place && i < v->n; i++)
        found |= v->nodes[i].node == issue->node;
    return found;
}

/* --- passes ----------------------------------------------------------------------------------- */

enum scrub_result scrub_result_of(const struct msg_scrub_state *s)
{
    enum scrub_result worst = SCRUB_RESULT_OK;
    for (uint32_t i = 0; i < s->n_issues; i++) {
        const struct scrub_issue *issue = &s->issues[i];
        enum scrub_result one = scrub_issue_is_open(issue)         ? SCRUB_RESULT_DAMAGED
                                : issue->absent                    ? SCRUB_RESULT_INCOMPLETE
                                : issue->outcome == SCRUB_REPAIRED ? SCRUB_RESULT_REPAIRED
                                                                   : SCRUB_RESULT_OK;
        worst = MAX(worst, one);
    }
    return worst;
}

static const struct {
    const char *name, *text;
} results[] = {
    [SCRUB_RESULT_OK] = {"ok", "all replicas are intact"},
    [SCRUB_RESULT_REPAIRED] = {"repaired", "all damage was repaired"},
    [SCRUB_RESULT_INCOMPLETE] = {"incomplete", "not all replicas were verified"},
    [SCRUB_RESULT_DAMAGED] = {"damaged", "it found damage that it did not repair"},
};

const char *scrub_result_name(enum scrub_result result)
{
    ASSERT(result < ARRAY_LEN(results));
    return results[result].name;
}

void scrub_passes_judge(const struct scrub_summary *s, unsigned shards, uint64_t now_s,
                        bool has_lost, GArray *ret)
{
    char age[AGE_TEXT_MAX];
    if (s->state.last_ended > 0) {
        const enum scrub_result result = scrub_result_of(&s->state);
        const uint64_t age_s = age_of(s->state.last_ended, now_s);
        const char *text = has_lost && result < SCRUB_RESULT_INCOMPLETE
                               ? "the replicas agreed, but some file data is lost now"
                               : results[result].text;
        findings_add(ret, HEALTH_WELL, "scrub", 0,
                     "the last scrub ended %s ago, after %" PRIu64 " MiB: %s", age_text(age_s, age),
                     s->state.last_bytes >> 20, text);
        findings_set_result(ret, results[result].name, age_s);
    }
    if (s->state.running)
        findings_add(ret, HEALTH_WELL, "scrub-running", 0,
                     "a scrub has been running for %s: %u of %u shards, %" PRIu64 " MiB",
                     age_text(age_of(s->state.started, now_s), age), s->shards_done,
                     MAX(shards, s->shards_done), s->bytes >> 20);
}

void health_scrub(const struct health_view *v, GArray *ret)
{
    CLEANUP(arena_finish) struct arena a = {0};
    const uint64_t limit = age_limit(v, COUNTER_scrub_max_age);
    char text[DURATION_TEXT_MAX];
    struct scrub_summary s;
    struct scrub_issue *issues;
    if (!v->records)
        return;
    scrub_summarize(v->records->records, v->records->n_records, &a, &s);
    if (scrub_is_overdue(&s.state, limit, v->now_s))
        findings_add(ret, HEALTH_DEGRADED, "scrub-overdue", 0,
                     "no scrub has verified all replicas within scrub-max-age (%s); %s",
                     duration_text(limit, text),
                     s.state.running ? "if the running one is too slow, raise scrub-rate"
                                     : "run: raftfsctl scrub");
    scrub_passes_judge(&s, v->members->shards, v->now_s, pages_are_lost(v->nodes, v->n), ret);
    unsigned n = scrub_issues_now(&s, &a, &issues);
    for (unsigned i = 0; i < n; i++)
        if (is_current(v, &issues[i]))
            scrub_issue_judge(&issues[i], ret);
}
