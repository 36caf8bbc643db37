/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/node/replica/write_once.h"
#include "cluster/kv/layout.h"
#include "cluster/kv/snapshot/marks.h"
#include "cluster/kv/value.h"
#include "cluster/node/replica/table.h"
#include "cluster/store/pages/pages.h"

/* How long an entry waits for the log. A leader's clients wait with it. */
#define LEADER_WAIT_MS   200
#define FOLLOWER_WAIT_MS 2000

static_assert(WAL_PAGE == PAGE_BYTES, "a side file is a page file");

/* An entry with ranges that is not applied yet. */
struct large_entry {
    raft_index index;
    raft_term term;
    uint64_t logged_at; /* tick */
    bool is_awaited;
    uint64_t file; /* 0: none, or none yet */
    uint32_t page;
    unsigned n_ranges;
    struct wal_range ranges[];
};

static struct large_entry *entry_of(const GList *l)
{
    return l->data;
}

/* --- logging ---------------------------------------------------------------------------------- */

/* The whole pages of `value`, which lies in `entry` and goes to `offset` of a body. */
static struct wal_range range_of(struct bytes value, uint64_t offset, struct bytes entry)
{
    const size_t head = -offset % PAGE_BYTES;
    return (struct wal_range){(uint32_t)((size_t)(value.p - entry.p) + head),
                              (uint32_t)((value.n - head) / PAGE_BYTES)};
}

/* Finds the values of an entry that make or edit a body, and returns their number. */
static unsigned find_ranges(struct bytes entry, struct arena *a, struct wal_range *ret)
{
    const struct bytes body = bytes_of(entry.p + 1, entry.n - 1);
    struct msg_shard_stage piece;
    struct msg_txn t;
    unsigned n = 0;
    if (entry.p[0] == KV_CMD_TXN && dec_txn(body, a, &t) == 0) {
        for (uint32_t i = 0; i < t.n_writes; i++) {
            const struct kv_write *w = &t.writes[i];
            if ((w->op == KV_PUT || w->op == KV_WRITE) && w->value.n >= BODY_MIN)
                ret[n++] = range_of(w->value, w->op == KV_WRITE ? w->arg : 0, entry);
        }
    } else if (entry.p[0] == KV_CMD_MOVE_STAGE && dec_shard_stage(body, a, &piece) == 0) {
        for (uint32_t i = 0; i < piece.n_rows; i++) {
            const struct shard_row *r = &piece.rows[i];
            if (!r->gone && r->key.n > 0 && r->key.p[0] == TABLE_BODY && r->value.n >= BODY_MIN)
                ret[n++] = range_of(r->value, r->at, entry);
        }
    }
    return n;
}

/* Returns NULL if the entry is not to be written once, for example because it has too few whole
 * pages. */
static struct large_entry *large_entry_create(struct group *g, const struct raft_entry *e)
{
    const uint64_t least = g->node->config.write_once_bytes;
    const struct bytes data = buf_bytes(e->data);
    uint64_t pages = 0;
    if (least == 0 || group_is_paused(g) || data.n < least || e->type == RAFT_ENTRY_CONF ||
        !kv_has_pages(g->kv))
        return NULL;
    g_autofree struct large_entry *large =
        g_malloc(sizeof(*large) + data.n / BODY_MIN * sizeof(struct wal_range));
    *large = (struct large_entry){e->index, e->term, g->node->now, .is_awaited = true};
    large->n_ranges = find_ranges(data, &g->node->round, large->ranges);
    for (unsigned i = 0; i < large->n_ranges; i++)
        pages += large->ranges[i].pages;
    return pages * PAGE_BYTES >= least ? TAKE(large) : NULL;
}

void write_once_plan(struct group *g, const struct raft_entry *e, struct wal_entry *to)
{
    GQueue *all = &g->large_entries;
    while (all->tail && entry_of(all->tail)->index >= e->index)
        g_free(g_queue_pop_tail(all));
    struct large_entry *large = e->index > g->applied ? large_entry_create(g, e) : NULL;
    if (!large)
        return;
    g_queue_push_tail(all, large);
    to->ranges = large->ranges;
    to->n_ranges = large->n_ranges;
}

void write_once_placed(void *node, const struct wal_placement *p)
{
    struct group *g = node_group(node, p->gid);
    for (const GList *l = g ? g->large_entries.head : NULL; l; l = l->next) {
        struct large_entry *large = l->data;
        if (large->index != p->index || large->term != p->term)
            continue;
        large->is_awaited = false;
        large->file = p->file;
        large->page = p->page;
        g->node->counters.entries_split += p->file != 0;
        group_touch(g);
        return;
    }
}

/* --- applying --------------------------------------------------------------------------------- */

raft_index write_once_awaited(const struct group *g)
{
    for (const GList *l = g->large_entries.head; l; l = l->next)
        if (entry_of(l)->is_awaited)
            return entry_of(l)->index;
    return UINT64_MAX;
}

static void offer(struct group *g, const struct large_entry *large, const uint8_t *data)
{
    g_autofree char *path = wal_side_path(g->node->wal, large->file);
    struct page_offer o = {.path = path, .file = large->file, .page = large->page};
    for (unsigned i = 0; i < large->n_ranges; i++) {
        o.contents = data + large->ranges[i].off;
        o.n = large->ranges[i].pages;
        pages_offer(g->store->pages, &o);
        o.page += o.n;
    }
}

void write_once_begin(struct group *g, const struct raft_entry *e, unsigned n)
{
    for (const GList *l = g->large_entries.head; l; l = l->next) {
        const struct large_entry *large = l->data;
        const uint64_t i = large->index - e[0].index;
        if (i < n && e[i].term == large->term && large->file != 0)
            offer(g, large, e[i].data->data);
    }
}

static void forget_applied(struct group *g)
{
    GQueue *all = &g->large_entries;
    while (all->head && entry_of(all->head)->index <= g->applied)
        g_free(g_queue_pop_head(all));
}

void write_once_end(struct group *g)
{
    if (g->large_entries.length > 0)
        pages_withdraw_offers(g->store->pages);
    forget_applied(g);
}

/* --- the part --------------------------------------------------------------------------------- */

static void write_once_tick(struct group *g)
{
    const uint64_t most = TICKS(g->role == RAFT_LEADER ? LEADER_WAIT_MS : FOLLOWER_WAIT_MS);
    forget_applied(g);
    for (const GList *l = g->large_entries.head; l; l = l->next) {
        struct large_entry *large = l->data;
        if (large->is_awaited && g->node->now - large->logged_at >= most) {
            large->is_awaited = false;
            g->node->counters.log_waits_expired++;
            group_touch(g);
        }
    }
}

static void write_once_forget(struct group *g)
{
    g_queue_clear_full(&g->large_entries, g_free);
}

const struct replica_part write_once_part = {
    .destroy = write_once_forget,
    .store_closing = write_once_forget,
    .tick = write_once_tick,
};
