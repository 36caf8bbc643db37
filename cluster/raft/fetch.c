/* SPDX-License-Identifier: Apache-2.0 */
/*
 * fetch.c - a leader sends a member entries that are no longer in its memory.
 *
 * Such entries are committed, so they never change, and the host may take its time to read them. The
 * core asks for one piece at a time and keeps the pieces in the member's backlog until they are
 * acknowledged. From there they leave as ordinary appends, under the same flow control. The next
 * piece is asked for when the first append of the newest one has left, so a backlog holds what is in
 * flight and less than two pieces more.
 */
#include "cluster/raft/core.h"

static struct backlog *backlog_at(const struct raft *r, unsigned i)
{
    return &g_array_index(r->backlogs, struct backlog, i);
}

static struct backlog *backlog_of(const struct raft *r, raft_id id)
{
    for (unsigned i = 0; i < r->backlogs->len; i++)
        if (backlog_at(r, i)->id == id)
            return backlog_at(r, i);
    return NULL;
}

static void backlog_drop(struct raft *r, unsigned i)
{
    raftlog_finish(&backlog_at(r, i)->log);
    g_array_remove_index(r->backlogs, i);
}

void raft_backlogs_drop(struct raft *r)
{
    while (r->backlogs->len > 0)
        backlog_drop(r, r->backlogs->len - 1);
}

/* Nothing is read for a member that is not there to take it. */
static bool lags(const struct raft *r, const struct progress *p)
{
    return r->fetches && p && p->id != r->id && p->next <= r->log.base &&
           p->state != PROGRESS_SNAPSHOT && p->since_heard < r->election_ticks;
}

const struct raftlog *raft_backlog_for(const struct raft *r, const struct progress *p)
{
    const struct backlog *b = backlog_of(r, p->id);
    return b && p->next > b->log.base && p->next <= raftlog_last(&b->log) ? &b->log : NULL;
}

bool raft_fetch_due(const struct raft *r, const struct progress *p)
{
    if (!lags(r, p))
        return false;
    const struct backlog *b = backlog_of(r, p->id);
    if (b && b->asked)
        return false;
    if (!raft_backlog_for(r, p))
        return p->state == PROGRESS_REPLICATE || progress_may_send(p);
    return p->state == PROGRESS_REPLICATE && p->next > b->newest &&
           raftlog_last(&b->log) < r->log.base;
}

void raft_fetch_ask(struct raft *r, const struct progress *p)
{
    const struct raftlog *ahead = raft_backlog_for(r, p);
    const struct raft_fetch f = {
        .to = p->id,
        .after = ahead ? raftlog_last(ahead) : p->next - 1,
        .term_max = p->hint_term,
        .snapshot_will_do = progress_snapshot_will_do(p),
    };
    if (!backlog_of(r, p->id)) {
        const struct backlog fresh = {.id = p->id};
        g_array_append_val(r->backlogs, fresh);
    }
    struct backlog *b = backlog_of(r, p->id);
    b->asked = true;
    b->after = f.after;
    g_array_append_val(r->fetch_needs, f);
}

void raft_backlogs_trim(struct raft *r)
{
    for (unsigned i = r->backlogs->len; i-- > 0;) {
        struct backlog *b = backlog_at(r, i);
        const struct progress *p = raft_member(r, b->id);
        if (lags(r, p))
            raftlog_compact(&b->log, MIN(p->match, raftlog_last(&b->log)));
        else
            backlog_drop(r, i);
    }
}

void raft_fetch_tick(struct raft *r)
{
    for (unsigned i = 0; i < r->backlogs->len; i++) {
        struct progress *p = raft_member(r, backlog_at(r, i)->id);
        if (p && backlog_at(r, i)->asked)
            progress_waits(p);
    }
}

/* The backlog that waits for this answer, and does no longer. NULL: the answer is out of date. */
static struct backlog *answered(struct raft *r, const struct raft_fetch *f)
{
    struct backlog *b = backlog_of(r, f->to);
    if (!b || !b->asked || b->after != f->after || !raft_member(r, f->to))
        return NULL;
    b->asked = false;
    return b;
}

void raft_fetch_failed(struct raft *r, const struct raft_fetch *f)
{
    if (!answered(r, f))
        return;
    struct progress *p = raft_member(r, f->to);
    if (lags(r, p) && p->next <= f->after + 1)
        raft_need_snapshot(r, p);
}

/* The entries come from a disk, so they are checked like a message. */
static bool is_piece(const struct raft *r, const struct raft_fetch *f, raft_term prev_term,
                     const struct raft_entry *e, unsigned n)
{
    if (n == 0 || e[0].index == 0 || e[0].index > f->after + 1 || e[n - 1].index > r->log.base)
        return false;
    if ((e[0].index == 1) != (prev_term == 0) || e[n - 1].term > r->log.base_term)
        return false;
    if (e[0].index <= f->after && f->term_max == 0)
        return false;
    uint64_t time_ns = 0;
    for (unsigned i = 0; i < n; i++) {
        if (!raft_entry_follows(&e[i], e[0].index - 1 + i, prev_term, time_ns))
            return false;
        prev_term = e[i].term;
        time_ns = e[i].time_ns;
    }
    return true;
}

void raft_fetched(struct raft *r, const struct raft_fetch *f, raft_term prev_term,
                  const struct raft_entry *entries, unsigned n)
{
    if (!is_piece(r, f, prev_term, entries, n)) {
        raft_fetch_failed(r, f);
        return;
    }
    struct backlog *b = answered(r, f);
    if (!b)
        return;
    struct raftlog *l = &b->log;
    if (!raft_entry_follows(entries, raftlog_last(l), raftlog_last_term(l), raftlog_last_time(l)))
        raftlog_reset(l, entries[0].index - 1, prev_term, 0);
    for (unsigned i = 0; i < n; i++)
        raftlog_append(l, &entries[i]);
    b->newest = entries[0].index;
    progress_back_up(raft_member(r, f->to), f->after + 1, entries[0].index);
}

void raft_set_needed(struct raft *r, raft_index index)
{
    if (r->role == RAFT_LEADER)
        r->needed = MAX(index, 1);
}
