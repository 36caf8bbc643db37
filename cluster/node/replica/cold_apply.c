/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/node/replica/cold_apply.h"

#include "cluster/node/replica/group.h"
#include "cluster/node/replica/page_repair.h"
#include "cluster/node/replica/table.h"
#include "cluster/node/replica/write_once.h"

/* Small entries are a backlog by their number: each may cost a read. */
#define BACKLOG_ENTRIES 16384
#define REPAIR_WAIT_MS  5000

static void on_fetched(struct prefetch *p)
{
    group_touch(container_of(p, struct group, cold_apply.prefetch));
}

void cold_apply_init(struct group *g)
{
    g->cold_apply.prefetch = (struct prefetch){.by = &g->node->prefetcher, .ready = on_fetched};
}

void cold_apply_finish(struct group *g)
{
    prefetch_clear(&g->cold_apply.prefetch);
}

void cold_apply_stop(struct group *g, raft_index upto)
{
    g->cold_apply.upto = upto;
    if (g->cold_apply.prefetch.n_pending > 0) /* urgent: all requests of the group wait for these */
        prefetch_start(&g->cold_apply.prefetch, true);
}

bool cold_apply_await_repair(struct group *g)
{
    struct cold_apply *c = &g->cold_apply;
    if (c->awaits_repair != g->applied + 1) {
        c->awaits_repair = g->applied + 1;
        c->give_up_at = g->node->now + TICKS(REPAIR_WAIT_MS);
        page_repair_restart(g);
    }
    c->retry_at = g->node->now + 1;
    return g->node->now < c->give_up_at;
}

static bool is_stopped(const struct group *g)
{
    return g->applied < g->cold_apply.upto;
}

bool cold_apply_is_ready(const struct group *g)
{
    return is_stopped(g) && g->cold_apply.prefetch.n_pending == 0 &&
           g->node->now >= g->cold_apply.retry_at && write_once_awaited(g) != g->applied + 1;
}

static bool has_backlog(const struct group *g)
{
    struct raft_status s;
    unsigned fitting;
    raft_get_status(g->raft, &s);
    if (s.commit - s.applied > BACKLOG_ENTRIES)
        return true;
    return raft_entries(g->raft, s.applied + 1, s.commit, g->node->config.flush_log_bytes,
                        &fitting) &&
           fitting < s.commit - s.applied;
}

/* A vote waits for a ticket, too: so none is withheld while there is no leader. */
static void release_ticket(struct group *g)
{
    struct cold_apply *c = &g->cold_apply;
    bool withhold = c->backlogged && g->role == RAFT_FOLLOWER && g->leader != RAFT_NONE;
    if (c->ticket == 0 || withhold)
        return;
    raft_persisted(g->raft, c->ticket);
    c->ticket = 0;
}

void cold_apply_update(struct group *g)
{
    struct cold_apply *c = &g->cold_apply;
    if (!is_stopped(g))
        prefetch_clear(&c->prefetch);
    bool backlogged = (is_stopped(g) || c->backlogged) && has_backlog(g);
    g->node->counters.apply_backlogs += backlogged && !c->backlogged;
    c->backlogged = backlogged;
    release_ticket(g);
}

void cold_apply_persisted(struct group *g, uint64_t ticket)
{
    g->cold_apply.ticket = ticket; /* it covers the earlier ones */
    release_ticket(g);
}
