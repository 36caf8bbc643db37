/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/node/member/replica_drop.h"
#include "cluster/node/link/ask.h"
#include "cluster/node/link/request.h"
#include "cluster/node/member/replicas.h"
#include "cluster/node/replica/damage.h"
#include "cluster/node/replica/space.h"
#include "cluster/node/replica/table.h"

struct replica_drop {
    struct store_job job;
    struct node *node;
    uint32_t gid;
    uint64_t ask;        /* for the read point; 0: it has come, and the log was told */
    char *dir;           /* that is being removed; NULL: the replica still exists */
    struct store *store; /* not closed yet */
};

static void drop_free(struct replica_drop *d)
{
    if (d->store)
        d->store->ops->close(d->store);
    g_free(d->dir);
    g_free(d);
}

void replica_drop_finish(struct node *n)
{
    if (n->replica_drop)
        drop_free(TAKE(n->replica_drop));
}

/* --- which ------------------------------------------------------------------------------------ */

/* Jobs or transfers still use the replica. */
static bool is_busy(const struct group *g)
{
    return (g->flushing && !g->flush_done) || g->checkpoint_slots != 0 || g->recv ||
           g->sends->len > 0 || g->phase == PHASE_REOPENING;
}

/* The replica leads nothing. One that a full disk paused (store_full.h), or that has halted, may
 * still take itself for the leader, so its role says nothing. */
static bool is_idle(const struct group *g)
{
    return group_is_paused(g) ? group_is_full(g) || (group_is_halted(g) && !g->rebuild)
                              : g->role != RAFT_LEADER;
}

static bool is_left_behind(const struct group *g)
{
    struct node *n = g->node;
    const struct kv *kv = node_group(n, 0)->kv;
    const struct kv_group *row = kv && g->gid > 0 ? kv_group(kv, g->gid) : NULL;
    return row && !group_home_has(row, n->config.id) && is_idle(g) && !g->starting && !is_busy(g) &&
           n->now - g->heard_at >= DROP_QUIET * n->config.election_ticks;
}

/* --- the log ---------------------------------------------------------------------------------- */

/* From here on the replica is silent. */
static void forget_log(struct group *g)
{
    struct node *n = g->node;
    struct raft_status s;
    raft_get_status(g->raft, &s);
    node_log(n, LOG_INFO, "drop gid=%u: the group lives elsewhere", g->gid);
    group_fail_requests(g, -ERR_NOT_LEADER);
    replica_enter(g, PHASE_DROPPING);
    damage_forget(g);
    wal_suspect(n->wal, g->gid, s.term, s.vote, 0, 0, 0);
    node_log_ticket(n, g, 0);
    replicas_remember(
        n, &(struct wal_group){.gid = g->gid, .term = s.term, .vote = s.vote, .suspect = true});
}

static void on_read_point(void *ctx, int err, unsigned type, struct bytes body)
{
    struct replica_drop *d = ctx;
    struct node *n = d->node;
    struct group *g = node_group(n, d->gid);
    d->ask = 0;
    if (err == 0 && is_left_behind(g))
        forget_log(g);
    else
        replica_drop_finish(n); /* housekeeping looks again */
}

/* The row that does not name this node must be durable, or the next start would make the replica
 * again. But a full disk cannot flush before this replica has made room: then it goes anyway. */
static bool is_row_durable(const struct group *g)
{
    struct group *g0 = node_group(g->node, 0);
    if (kv_group(g0->kv, g->gid)->home_index <= g0->flushed || !space_for_flush(g->node))
        return true;
    if (!g0->flushing)
        group_want_flush(g0);
    return false;
}

void replica_drop_house(struct node *n)
{
    for (guint i = 0; i < n->groups->len && !n->replica_drop; i++) {
        const struct group *g = g_ptr_array_index(n->groups, i);
        if (!is_left_behind(g) || !is_row_durable(g))
            continue;
        struct replica_drop *d = g_new0(struct replica_drop, 1);
        struct request *r = ask_self(n, on_read_point, d);
        *d = (struct replica_drop){.node = n, .gid = g->gid};
        if (!r) {
            drop_free(d);
            return;
        }
        n->replica_drop = d;
        d->ask = r->id;
        r->type = MSG_groups;
        r->anywhere = true;
        group_read(node_group(n, 0), r);
    }
}

/* --- the files -------------------------------------------------------------------------------- */

static void replica_drop_work(struct store_job *j)
{
    struct replica_drop *d = container_of(j, struct replica_drop, job);
    struct store_maker *stores = d->node->env.stores;
    struct store *store = TAKE(d->store);
    if (store)
        store->ops->close(store);           /* waits for what it does in the background */
    (void)!stores->destroy(stores, d->dir); /* if that fails, the next start tries again */
}

static void replica_drop_done(struct store_job *j)
{
    struct replica_drop *d = container_of(j, struct replica_drop, job);
    struct node *n = d->node;
    replica_drop_finish(n);
    n->placed = 0; /* the group may have come back meanwhile */
}

static bool is_logged(const struct node *n, const struct group *g)
{
    for (guint i = 0; i < n->gathered->len; i++)
        if (g_array_index(n->gathered, struct log_ticket, i).group == g)
            return false;
    for (guint i = 0; i < n->submitted->len; i++)
        if (g_array_index(n->submitted, struct log_ticket, i).group == g)
            return false;
    return true;
}

bool replica_is_unused(const struct group *g)
{
    return is_logged(g->node, g) && !is_busy(g);
}

void replica_drop_tick(struct node *n)
{
    struct replica_drop *d = n->replica_drop;
    if (!d || d->ask || d->dir)
        return;
    struct group *g = node_group(n, d->gid);
    if (!replica_is_unused(g))
        return;
    d->dir = g_strdup(g->dir);
    d->store = group_detach_store(g);
    damage_clean_later(g);
    table_remove(n, g);
    group_destroy(g);
    d->job = (struct store_job){.work = replica_drop_work, .done = replica_drop_done};
    n->env.stores->submit(n->env.stores, &d->job);
}
