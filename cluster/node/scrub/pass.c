/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/node/scrub/pass.h"
#include "cluster/node/member/clocks.h"
#include "cluster/node/member/settings.h"
#include "cluster/node/part.h"

#define LOOK_TICKS 5
/* A pass that began so far in the future was dated by a wrong clock, and must not delay the next. */
#define FUTURE_S 86400

/* --- records ---------------------------------------------------------------------------------- */

static const struct records *records_of(struct node *n)
{
    return kv_record_table(node_group(n, 0)->kv);
}

void scrub_summary_of(struct node *n, struct arena *a, struct scrub_summary *ret)
{
    const struct kv_record *first = NULL;
    unsigned count = records_with_prefix(records_of(n), bytes_str(SCRUB_PREFIX), &first);
    scrub_summarize(first, count, a, ret);
}

struct bytes scrub_group_record_name(uint32_t gid, char name[RECORD_NAME_MAX])
{
    g_snprintf(name, RECORD_NAME_MAX, SCRUB_GROUP_PREFIX "%u", gid);
    return bytes_str(name);
}

const struct kv_record *scrub_group_record(struct node *n, uint32_t gid)
{
    char name[RECORD_NAME_MAX];
    return records_find(records_of(n), scrub_group_record_name(gid, name));
}

bool scrub_includes(struct node *n, uint32_t gid)
{
    return gid == 0 || kv_config_needs(node_group(n, 0)->kv, gid);
}

/* --- the end of a pass ------------------------------------------------------------------------ */

static bool group_is_done(struct node *n, uint32_t gid, uint64_t pass, struct arena *a)
{
    struct msg_scrub_progress p;
    if (!scrub_includes(n, gid))
        return true;
    if (!scrub_progress_decode(scrub_group_record(n, gid), pass, a, &p))
        return false;
    for (uint32_t i = 0; i < p.n_issues; i++)
        if (p.issues[i].damage != SCRUB_INTACT && p.issues[i].outcome == SCRUB_PENDING)
            return false;
    return scrub_is_done(p.done.p, SCRUB_UNIT_OWN) && scrub_is_done(p.done.p, SCRUB_UNIT_TABLES);
}

static bool pass_is_done(struct group *g0, const struct scrub_summary *s, struct arena *a)
{
    unsigned count;
    uint64_t index;
    const struct kv_group *rows = kv_groups(g0->kv, &count, &index);
    bool done =
        s->shards_done >= g0->node->config.shards && group_is_done(g0->node, 0, s->state.pass, a);
    for (unsigned i = 0; i < count && done; i++)
        done = group_is_done(g0->node, rows[i].gid, s->state.pass, a);
    return done;
}

static void pass_end(const struct scrub_summary *s, uint64_t now_s, struct arena *a,
                     struct msg_scrub_state *next)
{
    bool good = true;
    next->issues = arena_array(a, SCRUB_STATE_ISSUES_MAX, sizeof(*next->issues));
    next->n_issues = 0;
    /* If there are too many, damage matters most. */
    for (int open = 1; open >= 0; open--)
        for (unsigned i = 0; i < s->n_found; i++) {
            const struct scrub_issue *issue = &s->found[i];
            good &= !scrub_issue_is_open(issue) && !issue->absent;
            if (scrub_issue_is_open(issue) == open && next->n_issues < SCRUB_STATE_ISSUES_MAX)
                next->issues[next->n_issues++] = *issue;
        }
    next->running = next->requested = false;
    next->last_started = next->started;
    next->last_ended = now_s;
    next->last_bytes = s->bytes;
    if (good)
        next->good_ended = now_s;
}

/* --- the beginning ---------------------------------------------------------------------------- */

/* The first pass comes one period after the record of the scrub was made. */
static bool pass_is_due(const struct node *n, const struct msg_scrub_state *s, uint64_t now_s)
{
    uint64_t from = s->pass ? s->started : s->since;
    const uint64_t period_s = node_setting(n, SETTING_SCRUB_PERIOD);
    return period_s > 0 && (now_s >= from + period_s || from > now_s + FUTURE_S);
}

/* False: the record stays as it is. */
static bool next_state(struct group *g0, const struct scrub_summary *s, struct arena *a,
                       struct msg_scrub_state *next)
{
    struct node *n = g0->node;
    const struct kv_record *request = records_find(records_of(n), bytes_str(SCRUB_REQUEST_RECORD));
    const bool requested = request && request->index > s->state.request;
    const uint64_t now_s = clocks_now(n) / 1000000000;
    *next = s->state;
    if (next->since == 0)
        next->since = now_s;
    if (requested) {
        next->request = request->index;
        next->requested = true;
    }
    if (!next->running && (requested || pass_is_due(n, next, now_s))) {
        next->pass = g0->applied;
        next->running = true;
        next->started = now_s;
        return true;
    }
    if (next->running && pass_is_done(g0, s, a)) {
        pass_end(s, now_s, a, next);
        return true;
    }
    return requested || (s->state.since == 0 && (node_setting(n, SETTING_SCRUB_PERIOD) ||
                                                 node_setting(n, SETTING_SCRUB_MAX_AGE)));
}

static void pass_tick(struct group *g)
{
    struct node *n = g->node;
    CLEANUP(arena_finish) struct arena a = {0};
    CLEANUP(enc_finish) struct enc value = {0};
    CLEANUP(enc_finish) struct enc e = {0};
    struct scrub_summary s;
    struct msg_scrub_state next;
    if (g->gid != 0 || !g->leading || n->now % LOOK_TICKS != 0 || g->applied < g->scrub_asked)
        return;
    scrub_summary_of(n, &a, &s);
    if (!next_state(g, &s, &a, &next))
        return;
    enc_scrub_state(&value, &next);
    const struct msg_record_set m = {
        .name = bytes_str(SCRUB_STATE_RECORD), .expect = s.state_index, .value = enc_view(&value)};
    enc_record_set(&e, &m);
    if (group_propose(g, KV_CMD_RECORD, enc_view(&e), NULL) < 0)
        return;
    struct raft_status status;
    raft_get_status(g->raft, &status);
    g->scrub_asked = status.last;
    if (next.running != s.state.running)
        node_log(n, LOG_INFO, "scrub-%s pass=%" G_GUINT64_FORMAT, next.running ? "start" : "end",
                 next.pass);
}

static void pass_yield(struct group *g)
{
    g->scrub_asked = 0;
}

const struct replica_part scrub_pass_part = {
    .tick = pass_tick,
    .yield = pass_yield,
};
