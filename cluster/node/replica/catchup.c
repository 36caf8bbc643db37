/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/node/replica/catchup.h"
#include "cluster/node/link/conn.h"
#include "cluster/node/link/outbox.h"
#include "cluster/node/link/peer.h"
#include "cluster/node/member/fitness.h"
#include "cluster/node/replica/snapshot.h"
#include "cluster/node/replica/table.h"
#include "cluster/store/wal/archive.h"

/* Reads of a node that are under way, each of about 4 MiB. */
#define READS_MAX 3
/* No read begins while so much waits on the link. With the reads under way that stays below the
 * length at which the outbox drops entries. */
#define LINK_QUEUE_MAX MIB(2)
/* A snapshot is chosen if the log is so many times as long as the state. Its rate is limited. */
#define LOG_TIMES_STATE 4
/* The groups of a node share its segments, so a few entries of a small group would keep them all. Such
 * groups send snapshots instead, as long as these add up to less than this part of the segments. */
#define SMALL_STATES_PART 8

enum fetch_state { FETCH_WAITS, FETCH_READS, FETCH_WAS_READ, FETCH_FAILED };

struct fetch {
    struct store_job job;
    struct node *node;
    struct group *group; /* NULL: the replica was removed during the read */
    struct raft_fetch asked;
    enum fetch_state state;
    struct span_read read; /* zero until it has begun */
    int err;               /* of the job */
};

bool catchup_enabled(const struct node *n)
{
    return n->config.log_share > 0 || n->config.log_share_bytes > 0;
}

static const struct log_index *index_of(const struct group *g)
{
    return archive_index(wal_archive(g->node->wal));
}

/* --- log or snapshot -------------------------------------------------------------------------- */

/* The store counts all its files for this, so it is asked once a second at most. */
static uint64_t state_bytes(struct group *g)
{
    if (g->node->now >= g->state_bytes_until) {
        g->state_bytes = g->store->ops->approximate_bytes(g->store);
        g->state_bytes_until = g->node->now + HOUSE_TICKS;
    }
    return g->state_bytes;
}

static bool is_much_longer_than_state(struct group *g, uint64_t log_bytes, uint64_t times)
{
    return log_bytes > g->node->config.log_hold_bytes && log_bytes / times > state_bytes(g);
}

/* Whether a member that has the log up to `index` would catch up much sooner by a snapshot. */
static bool snapshot_is_shorter(struct group *g, const struct raft_status *s, raft_index index)
{
    const struct log_mark *oldest = g_queue_peek_head(&g->marks);
    const uint64_t in_memory = oldest ? g->bytes_applied - oldest->bytes : 0;
    uint64_t on_disk;
    log_index_count(index_of(g), g->gid, index, s->first - 1, &on_disk);
    return on_disk > 0 && is_much_longer_than_state(g, on_disk + in_memory, LOG_TIMES_STATE);
}

/* --- what is kept ----------------------------------------------------------------------------- */

static uint64_t first_needed(void *node, uint32_t gid)
{
    const struct group *g = node_group(node, gid);
    struct raft_status s;
    if (!g)
        return UINT64_MAX;
    raft_get_status(g->raft, &s);
    return s.needed;
}

void catchup_set_limit(struct node *n, uint64_t bytes)
{
    archive_configure(wal_archive(n->wal), bytes, first_needed, n);
}

/* Is the log worth keeping for this member? Of one that has not answered it yet, a new leader knows
 * only what the last leader said. */
static bool is_worth_keeping(struct group *g, const struct raft_status *s,
                             const struct raft_progress_view *member)
{
    const struct node *n = g->node;
    if (member->state == 's') /* its transfer tells what it will need */
        return false;
    if (MIN(member->ticks_since_heard, member->ticks_since_sent) <= n->config.election_ticks)
        return true;
    const raft_index from = member->match > 0 ? member->match + 1 : s->needed;
    const struct log_span *span = log_index_from(index_of(g), g->gid, from);
    if (!span)
        return true;
    if (member->match > 0 && (span->first > from || log_index_floor(index_of(g), g->gid) >= from))
        return false;
    return !snapshot_is_shorter(g, s, from - 1) &&
           !is_much_longer_than_state(g, archive_bytes_since(wal_archive(n->wal), span->seq),
                                      (uint64_t)SMALL_STATES_PART * n->groups->len);
}

static void catchup_tick(struct group *g)
{
    struct raft_progress_view members[RAFT_MEMBERS_MAX];
    struct raft_status s;
    uint64_t hold_bytes;
    if (!beat_is_due(g->node) || !group_is_leader(g))
        return;
    raft_get_status(g->raft, &s);
    const unsigned count = raft_get_progress(g->raft, members, ARRAY_LEN(members));
    const raft_index hold = snapshots_hold(g, &hold_bytes);
    raft_index needed = (hold > 0 ? hold : s.commit) + 1;
    for (unsigned i = 0; i < count; i++)
        if (is_worth_keeping(g, &s, &members[i]))
            needed = MIN(needed, MAX(members[i].match + 1, s.needed));
    raft_set_needed(g->raft, needed);
}

/* --- reading ---------------------------------------------------------------------------------- */

static bool find_span(const struct group *g, raft_index after, raft_term term_max,
                      struct log_span *ret)
{
    struct raft_status s;
    raft_get_status(g->raft, &s);
    const struct log_query q = {
        .gid = g->gid,
        .after = after,
        .term_max = term_max,
        .upto = s.first - 1,
        .upto_term = raft_term_at(g->raft, s.first - 1),
    };
    return log_index_find(index_of(g), &q, ret);
}

bool catchup_reaches(const struct group *g, raft_index index)
{
    struct log_span span;
    return catchup_enabled(g->node) && find_span(g, index, 0, &span);
}

static void fetch_destroy(struct fetch *f)
{
    if (f->read.entries)
        span_read_finish(&f->read);
    g_queue_remove(&f->node->fetches, f);
    g_free(f);
}

static void report_failure(struct fetch *f, uint64_t seq, int err)
{
    f->node->counters.log_reads_failed++;
    node_log(f->node, LOG_WARN,
             "log-read-failed gid=%u to=%u index=%" G_GUINT64_FORMAT
             " segment=%016" G_GINT64_MODIFIER "x why=\"%s\": it gets a snapshot instead",
             f->group->gid, f->asked.to, f->asked.after + 1, seq, err_text(err));
}

static void read_work(struct store_job *j)
{
    struct fetch *f = container_of(j, struct fetch, job);
    f->err = span_read_run(&f->read);
}

static void read_done(struct store_job *j)
{
    struct fetch *f = container_of(j, struct fetch, job);
    struct node *n = f->node;
    archive_read_end(wal_archive(n->wal), &f->read);
    f->state = f->err < 0 ? FETCH_FAILED : FETCH_WAS_READ;
    if (!f->group || j->given_up)
        fetch_destroy(f);
    else if (f->err < 0)
        report_failure(f, f->read.span.seq, f->err);
    /* Wake the replica that asked for the entries, and those whose fetches have waited for their
     * turn. */
    for (const GList *l = n->fetches.head; l && !n->ending; l = l->next) {
        const struct fetch *each = l->data;
        if (each->group && each->state != FETCH_READS)
            group_touch(each->group);
    }
}

static void read_begin(struct fetch *f)
{
    struct group *g = f->group;
    struct node *n = f->node;
    struct raft_status s;
    struct log_span span;
    raft_get_status(g->raft, &s);
    f->state = FETCH_FAILED;
    /* The log needs no room beside the member's state. */
    const bool has_room = !(fitness_rank(g, f->asked.to) & UNFIT_FULL);
    if (!find_span(g, f->asked.after, f->asked.term_max, &span) ||
        (f->asked.snapshot_will_do && has_room && snapshot_is_shorter(g, &s, f->asked.after)))
        return;
    int err = archive_read_begin(wal_archive(n->wal), g->gid, &span, &f->read);
    if (err < 0) {
        report_failure(f, span.seq, err);
        return;
    }
    f->state = FETCH_READS;
    n->env.stores->submit(n->env.stores, &f->job);
}

static void deliver(struct fetch *f)
{
    const GArray *read = f->read.entries;
    struct raft_entry *entries = g_new(struct raft_entry, read->len);
    for (guint i = 0; i < read->len; i++) {
        const struct wal_entry *e = &g_array_index(read, struct wal_entry, i);
        entries[i] = (struct raft_entry){
            .term = e->term,
            .index = e->index,
            .time_ns = e->time_ns,
            .type = (enum raft_entry_type)e->type,
            .data = e->data,
        };
        f->node->counters.log_bytes_read += buf_bytes(e->data).n;
    }
    raft_fetched(f->group->raft, &f->asked, f->read.span.prev_term, entries, read->len);
    g_free(entries);
}

static bool may_begin(const struct fetch *f)
{
    const struct peer *p = peer_find(f->node, f->asked.to);
    struct net_conn *link = p && p->link ? p->link->net : NULL;
    unsigned reads = 0;
    for (const GList *l = f->node->fetches.head; l; l = l->next)
        reads += ((const struct fetch *)l->data)->state == FETCH_READS;
    return reads < READS_MAX && (!link || link->net->ops->queued(link) < LINK_QUEUE_MAX);
}

static bool is_due(const struct fetch *f, const struct group *g)
{
    return f->group == g && f->state != FETCH_READS && (f->state != FETCH_WAITS || may_begin(f));
}

static bool catchup_has_work(const struct group *g)
{
    for (const GList *l = g->node->fetches.head; l; l = l->next)
        if (is_due(l->data, g))
            return true;
    return false;
}

/* The core is told here and not when a read ends, because the replica may be paused then. */
static void catchup_propose(struct group *g)
{
    for (GList *l = g->node->fetches.head, *next; l; l = next) {
        struct fetch *f = l->data;
        next = l->next;
        if (!is_due(f, g))
            continue;
        if (f->state == FETCH_WAITS)
            read_begin(f);
        if (f->state == FETCH_READS)
            continue;
        if (f->state == FETCH_WAS_READ)
            deliver(f);
        else
            raft_fetch_failed(g->raft, &f->asked);
        fetch_destroy(f);
    }
}

void catchup_fetch(struct group *g, const struct raft_fetch *asked)
{
    struct node *n = g->node;
    /* The core has given up an earlier one for this member that has not begun yet. */
    for (GList *l = n->fetches.head; l; l = l->next) {
        struct fetch *f = l->data;
        if (f->group == g && f->asked.to == asked->to && f->state == FETCH_WAITS) {
            f->asked = *asked;
            return;
        }
    }
    struct fetch *f = g_new(struct fetch, 1);
    *f = (struct fetch){
        .job = {.work = read_work, .done = read_done},
        .node = n,
        .group = g,
        .asked = *asked,
    };
    g_queue_push_tail(&n->fetches, f);
    if (may_begin(f)) /* while this round sends the piece before it */
        read_begin(f);
}

static void catchup_destroy(struct group *g)
{
    for (GList *l = g->node->fetches.head, *next; l; l = next) {
        struct fetch *f = l->data;
        next = l->next;
        if (f->group == g && f->state == FETCH_READS)
            f->group = NULL;
        else if (f->group == g)
            fetch_destroy(f);
    }
}

const struct replica_part catchup_part = {
    .destroy = catchup_destroy,
    .tick = catchup_tick,
    .has_work = catchup_has_work,
    .propose = catchup_propose,
};
