/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/node/replica/compact.h"
#include "cluster/kv/snapshot/marks.h"
#include "cluster/node/replica/catchup.h"
#include "cluster/node/replica/damage.h"
#include "cluster/node/replica/rebuild.h"
#include "cluster/node/replica/snapshot.h"
#include "cluster/node/replica/space.h"
#include "cluster/node/replica/upkeep.h"
#include "cluster/node/replica/store_full.h"
#include "cluster/node/replica/table.h"
#include "cluster/store/wal/archive.h"

/* The log in memory is cut at marks: so many of them lie in log_keep_bytes, and in
 * log_keep_entries. */
#define MARKS_IN_BYTES   32
#define MARKS_IN_ENTRIES 16
/* At most so many times log_keep_bytes are held for a member that answers, but lags. */
#define LAG_TIMES_MAX 16
#define IDLE_TICKS    TICKS(10000)
/* A second counts as idle if it logs less than this part of the busiest one since the last flush.
 * Else the nodes' own occasional entries would put off the flush of all that clients wrote before. */
#define IDLE_PART 100

void compact_applied(struct group *g, uint64_t payload)
{
    const struct node_config *config = &g->node->config;
    const struct log_mark *last = g_queue_peek_tail(&g->marks);
    g->bytes_applied += payload;
    space_taken(g->node, payload, true);
    space_taken(g->node, kv_take_copied(g->kv), false);
    /* A replica whose state says that it is alone does not start with a damaged log (damage.h). So
     * a change of the members must not stand in the log alone. */
    if (raft_conf_at(g->raft, g->flushed) != raft_conf_at(g->raft, g->applied))
        group_want_flush(g);
    if (!last || g->bytes_applied - last->bytes >= config->log_keep_bytes / MARKS_IN_BYTES ||
        g->applied - last->index >= config->log_keep_entries / MARKS_IN_ENTRIES) {
        struct log_mark *m = g_new0(struct log_mark, 1);
        *m = (struct log_mark){g->applied, g->bytes_applied};
        g_queue_push_tail(&g->marks, m);
    }
}

static bool flush_due(const struct group *g)
{
    if (g->flushing || group_is_halted(g) || group_is_full(g) || !space_for_flush(g->node))
        return false;
    return (g->flush_wanted && g->applied > g->flushed) ||
           g->bytes_applied - g->bytes_flushed >= upkeep_flush_bytes(g);
}

void group_want_flush(struct group *g)
{
    g->flush_wanted = true;
    group_touch(g);
}

static void on_flushed(void *arg, int err)
{
    /* Called from inside the flush or from a later poll. The log is cut at the entry that was
     * applied when the flush began, whatever has been applied since. */
    struct group *g = arg;
    g->flush_done = true;
    g->flush_err = err;
    group_touch(g);
}

static void flush_start(struct group *g)
{
    g->flushing = true;
    g->flush_wanted = false;
    g->flush_index = g->applied;
    g->flush_term = g->applied_term;
    g->flush_time = g->applied_time;
    g->bytes_flushed = g->bytes_housed = g->bytes_applied;
    g->bytes_peak = 0;
    g->node->counters.flushes++;
    int err = kv_settle(g->kv);
    if (err < 0)
        on_flushed(g, err);
    else
        g->store->ops->flush(g->store, on_flushed, g);
}

/* The last entry that all answering members have. Without the entries after it they would need a
 * snapshot, and the next one after it. */
static raft_index members_have(const struct group *g)
{
    struct raft_progress_view view[RAFT_MEMBERS_MAX];
    unsigned count = raft_get_progress(g->raft, view, ARRAY_LEN(view));
    raft_index least = g->applied;
    for (unsigned i = 0; i < count; i++)
        if (view[i].id != g->node->config.id && view[i].match > 0 &&
            view[i].ticks_since_heard <= g->node->config.election_ticks)
            least = MIN(least, view[i].match);
    return least;
}

/* The log in memory may be cut at a mark if the entries up to it are flushed and too old to help a
 * follower that lags a little, and can be read back from the disk. Entries that an answering member
 * lacks are kept for longer, within bounds. So are those after a snapshot under way, if the archive
 * has no space for them. */
static bool mark_may_go(const struct group *g, const struct log_mark *m)
{
    uint64_t behind = g->bytes_applied - m->bytes;
    uint64_t hold_bytes;
    raft_index hold = snapshots_hold(g, &hold_bytes);
    struct raft_status s;
    raft_get_status(g->raft, &s);
    if (m->index > g->flushed || (m->index > s.persisted && catchup_enabled(g->node)))
        return false;
    if (hold > 0 && m->index > hold && behind <= hold_bytes &&
        archive_limit(wal_archive(g->node->wal)) < hold_bytes * g->node->groups->len)
        return false;
    if (m->index > members_have(g) && behind <= LAG_TIMES_MAX * g->node->config.log_keep_bytes)
        return false;
    return behind > g->node->config.log_keep_bytes ||
           g->applied - m->index > g->node->config.log_keep_entries;
}

static void flush_finish(struct group *g)
{
    struct node *n = g->node;
    g->flushing = g->flush_done = false;
    if (g->flush_err == -ERR_NO_SPACE) {
        store_full_flush_failed(g);
        return;
    }
    if (g->flush_err < 0) {
        damage_halt(g, g->flush_err, "a flush");
        return;
    }
    g->flushed = g->flush_index;
    if (g->flushed == 0)
        return;
    wal_start(n->wal, g->gid, g->flush_index, g->flush_term, g->flush_time, false);
    raft_index upto = 0;
    struct log_mark *m;
    while ((m = g_queue_peek_head(&g->marks)) != NULL && mark_may_go(g, m)) {
        upto = m->index;
        g_free(g_queue_pop_head(&g->marks));
    }
    if (upto > 0)
        raft_compact(g->raft, upto);
}

void compact_poll(struct group *g)
{
    if (g->flush_done)
        flush_finish(g);
    if (flush_due(g))
        flush_start(g);
    if (g->flush_done)
        flush_finish(g);
}

/* The entries that are not applied; of a halted replica, all that it needs. NULL: there are none, or
 * not all of them are durable. */
static const struct raft_entry *tail_of(const struct group *g, unsigned *ret_n)
{
    struct raft_status s;
    raft_get_status(g->raft, &s);
    if (group_is_halted(g))
        return raft_entries(g->raft, g->log_start + 1, s.last, UINT64_MAX, ret_n);
    return s.persisted < s.last ? NULL
                                : raft_entries(g->raft, g->applied + 1, s.last, UINT64_MAX, ret_n);
}

static uint64_t tail_bytes(const struct node *n)
{
    uint64_t sum = 0;
    for (guint i = 0; i < n->groups->len; i++) {
        unsigned count = 0;
        const struct raft_entry *e = tail_of(g_ptr_array_index(n->groups, i), &count);
        for (unsigned k = 0; e && k < count; k++)
            sum += sizeof(*e) + buf_bytes(e[k].data).n;
    }
    return sum;
}

void compact_log_again(struct group *g)
{
    struct node *n = g->node;
    unsigned count;
    const struct raft_entry *e = tail_of(g, &count);
    if (!group_is_halted(g) &&
        (!e || group_is_paused(g) || g->starting || g->flushing || g->applied > g->flushed))
        return;
    /* If such entries are half of the log already, they would be written round and round. */
    if (n->n_logged < n->logged_again || wal_bytes(n->wal) < 2 * tail_bytes(n))
        return;
    if (group_is_halted(g)) {
        rebuild_log_again(g);
    } else {
        wal_join(n->wal); /* they may have been acknowledged */
        wal_start(n->wal, g->gid, g->applied, g->applied_term, g->applied_time, true);
        group_log_entries(g, e, count);
        wal_joined(n->wal);
    }
    n->logged_again = n->n_logged + n->log_busy + 1;
}

/* Until the flush, one bad bit in these entries would make the replica a suspect (damage.h). */
static void flush_if_idle(struct group *g)
{
    const uint64_t fresh = g->bytes_applied - g->bytes_housed;
    g->bytes_housed = g->bytes_applied;
    g->bytes_peak = MAX(g->bytes_peak, fresh);
    if (g->applied <= g->flushed || fresh > g->bytes_peak / IDLE_PART)
        g->busy_at = g->node->now;
    else if (!g->flushing && !g->flush_wanted && g->node->now - g->busy_at >= IDLE_TICKS)
        group_want_flush(g);
}

void compact_house(struct group *g)
{
    if (group_is_paused(g) || group_is_full(g))
        return;
    flush_if_idle(g);
    if (!g->store->ops->wants_flush)
        return;
    /* kv_settle comes first, because the store knows only what was written to it. An error comes
     * again in the flush. */
    if (kv_settle(g->kv) < 0 || g->store->ops->wants_flush(g->store)) {
        group_want_flush(g);
        /* It fits even if a flush of the usual size does not, and it is the only way to get space. */
        if (!space_for_flush(g->node) && !g->flushing && g->applied > g->flushed)
            flush_start(g);
    }
}

bool compact_has_work(const struct group *g)
{
    return g->flush_done || flush_due(g);
}

uint64_t compact_bytes_after(const struct group *g, raft_index index)
{
    struct raft_status s;
    unsigned in_memory = 0;
    uint64_t bytes;
    raft_get_status(g->raft, &s);
    const struct log_index *on_disk = archive_index(wal_archive(g->node->wal));
    uint64_t count = log_index_count(on_disk, g->gid, index, s.first - 1, &bytes);
    const struct raft_entry *e =
        raft_entries(g->raft, MAX(index + 1, s.first), s.last, UINT64_MAX, &in_memory);
    for (unsigned i = 0; e && i < in_memory; i++)
        bytes += record_bytes(buf_bytes(e[i].data).n);
    count += in_memory;
    return count == 0 ? 0 : bytes + bytes / count * (s.last - index - count);
}

bool compact_log_reaches(const struct group *g, raft_index index)
{
    struct raft_status s;
    raft_get_status(g->raft, &s);
    return index + 1 >= s.first || catchup_reaches(g, index);
}

void compact_reopened(struct group *g)
{
    g->flushing = g->flush_done = false;
}

void compact_reset(struct group *g)
{
    g_queue_clear_full(&g->marks, g_free);
    g_queue_init(&g->marks);
    g->bytes_flushed = g->bytes_housed = g->bytes_applied;
    g->bytes_peak = 0;
    g->flushed = g->applied;
    g->flush_wanted = false;
}
