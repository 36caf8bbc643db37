/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/base/proto/scrub.h"

#define ISSUE_BYTES 11 /* as encoded; the other fields of either record take less than 96 */
static_assert(96 + SCRUB_DONE_BYTES + SCRUB_CURSOR_MAX + SCRUB_GROUP_ISSUES_MAX * ISSUE_BYTES <=
                  RECORD_VALUE_MAX,
              "a group's progress fits a record");
static_assert(96 + SCRUB_STATE_ISSUES_MAX * ISSUE_BYTES <= RECORD_VALUE_MAX,
              "the state fits a record");

bool scrub_progress_decode(const struct kv_record *r, uint64_t pass, struct arena *a,
                           struct msg_scrub_progress *ret)
{
    struct msg_scrub_progress p;
    if (!r || dec_scrub_progress(r->value, a, &p) < 0 || p.pass != pass ||
        p.done.n != SCRUB_DONE_BYTES || p.unit >= SCRUB_UNITS || p.cursor.n > SCRUB_CURSOR_MAX)
        return false;
    *ret = p;
    return true;
}

static void add_progress(struct scrub_summary *s, const struct msg_scrub_progress *p,
                         struct arena *a)
{
    for (unsigned i = 0; i < SCRUB_UNIT_OWN / 8; i++)
        s->done[i] |= p->done.p[i];
    s->bytes += p->bytes;
    if (p->n_issues == 0)
        return;
    struct scrub_issue *all = arena_array(a, s->n_found + p->n_issues, sizeof(*all));
    for (unsigned i = 0; i < s->n_found; i++)
        all[i] = s->found[i];
    for (unsigned i = 0; i < p->n_issues; i++)
        all[s->n_found++] = p->issues[i];
    s->found = all;
}

void scrub_summarize(const struct kv_record *records, unsigned n, struct arena *a,
                     struct scrub_summary *ret)
{
    struct scrub_summary s = {0};
    for (unsigned i = 0; i < n; i++) {
        if (!bytes_eq(records[i].name, bytes_str(SCRUB_STATE_RECORD)))
            continue;
        s.state_index = records[i].index;
        if (dec_scrub_state(records[i].value, a, &s.state) < 0)
            s.state = (struct msg_scrub_state){0};
    }
    for (unsigned i = 0; i < n && s.state.running; i++) {
        struct msg_scrub_progress p;
        if (bytes_has_prefix(records[i].name, bytes_str(SCRUB_GROUP_PREFIX)) &&
            scrub_progress_decode(&records[i], s.state.pass, a, &p))
            add_progress(&s, &p, a);
    }
    for (unsigned i = 0; i < SCRUB_UNIT_OWN / 8; i++)
        s.shards_done += (unsigned)__builtin_popcount(s.done[i]);
    *ret = s;
}

static bool has_replica(const struct scrub_issue *all, unsigned n, const struct scrub_issue *like)
{
    for (unsigned i = 0; i < n; i++)
        if (all[i].gid == like->gid && all[i].node == like->node)
            return true;
    return false;
}

unsigned scrub_issues_now(const struct scrub_summary *s, struct arena *a, struct scrub_issue **ret)
{
    struct scrub_issue *all = arena_array(a, s->n_found + s->state.n_issues + 1, sizeof(*all));
    unsigned n = 0;
    for (unsigned i = 0; i < s->n_found; i++)
        if (s->found[i].damage != SCRUB_INTACT)
            all[n++] = s->found[i];
    for (unsigned i = 0; i < s->state.n_issues; i++)
        if (!has_replica(all, n, &s->state.issues[i]))
            all[n++] = s->state.issues[i];
    *ret = all;
    return n;
}

bool scrub_is_overdue(const struct msg_scrub_state *s, uint64_t max_age_s, uint64_t now_s)
{
    uint64_t from = MAX(s->good_ended, s->since);
    return max_age_s > 0 && from > 0 && now_s > from && now_s - from > max_age_s;
}
