/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/node/replica/store_full.h"
#include "cluster/node/replica/checkpoint.h"
#include "cluster/node/replica/compact.h"
#include "cluster/node/replica/damage.h"
#include "cluster/node/replica/snapshot.h"
#include "cluster/node/replica/space.h"
#include "cluster/store/pages/pages.h"

static void note_full(struct group *g)
{
    if (group_is_halted(g) || group_is_full(g))
        return;
    node_log(g->node, LOG_ERROR, "store-full gid=%u: the state store waits for space in %s", g->gid,
             g->dir);
    replica_enter(g, group_is_paused(g) ? PHASE_AWAITS_SPACE : PHASE_STORE_FULL);
}

void store_full_flush_failed(struct group *g)
{
    note_full(g);
}

static void fall_silent(struct group *g)
{
    replica_enter(g, PHASE_AWAITS_SPACE);
    group_yield(g);
    snapshot_recv_drop(g);
}

void store_full_apply_failed(struct group *g)
{
    /* The core may still hear of a log write that is done, and append, which may move the entries.
     * So only the index of the last one is kept. */
    g->refused = g->to_apply[g->n_to_apply - 1].index;
    g->to_apply = NULL;
    g->n_to_apply = 0;
    note_full(g);
    fall_silent(g);
}

/* Applies the entries (g->applied, upto] from the log in memory. Nobody gets an answer: the
 * requests were answered before, or failed. Some entries of a refused batch may have been applied
 * already. */
static int apply_again(struct group *g, raft_index upto)
{
    struct node *n = g->node;
    while (g->applied < upto) {
        uint64_t payload;
        unsigned count;
        const struct raft_entry *e =
            raft_entries(g->raft, g->applied + 1, upto, APPLY_BYTES_MAX, &count);
        ASSERT(e); /* only flushed entries are cut off the log */
        arena_reset(&n->round);
        int err = group_apply_to_state(g, e, count, NULL, &payload);
        if (err < 0)
            return err;
    }
    return 0;
}

/* The outage ended the snapshots that were being sent. The core was left alone, so it may still
 * lead and wait for them. */
static void send_again(struct group *g)
{
    struct raft_progress_view view[RAFT_MEMBERS_MAX];
    unsigned n = raft_get_progress(g->raft, view, ARRAY_LEN(view));
    for (unsigned i = 0; i < n; i++)
        if (view[i].state == 's')
            raft_snapshot_sent(g->raft, view[i].id, 0, false);
}

static void catch_up(struct group *g)
{
    struct raft_status s;
    raft_get_status(g->raft, &s);
    raft_index flushed = g->applied;
    /* As at a start: a checkpoint may have flushed more than the log was told. */
    wal_start(g->node->wal, g->gid, flushed, g->applied_term, g->applied_time, false);
    int err = apply_again(g, MAX(s.applied, g->refused));
    if (err == -ERR_NO_SPACE) {
        replica_enter(g, PHASE_AWAITS_SPACE);
        return;
    }
    if (err < 0) {
        damage_halt(g, err, "applying entries");
        return;
    }
    raft_applied(g->raft, g->applied);
    g->refused = 0;
    send_again(g);
    replica_enter(g, PHASE_RUNNING);
    group_want_flush(g);
    node_log(g->node, LOG_INFO,
             "store-has-room-again gid=%u: applied %" G_GUINT64_FORMAT "..%" G_GUINT64_FORMAT
             " again",
             g->gid, flushed + 1, g->applied);
    group_apply(g);
}

/* Closing and opening take time that grows with the store. */
struct reopening {
    struct store_job job;
    struct group *group;
    struct store *store; /* the old one until the job has closed it, then the new one; or NULL */
    struct kv *kv;       /* of the new one */
    int err;
    struct errmsg msg;
};

static void close_state(struct reopening *r)
{
    struct store *store = TAKE(r->store);
    kv_close(TAKE(r->kv));
    if (store)
        store->ops->close(store);
}

static void reopen_work(struct store_job *j)
{
    struct reopening *r = container_of(j, struct reopening, job);
    close_state(r);
    r->err = group_open_store(r->group->node, r->group->gid, r->group->dir, &r->store, &r->kv,
                              &r->msg);
}

static void reopen_done(struct store_job *j)
{
    struct reopening *r = container_of(j, struct reopening, job);
    struct group *g = r->group;
    if (g->node->ending) {
        close_state(r);
    } else if (r->err == -ERR_NO_SPACE) {
        replica_enter(g, PHASE_AWAITS_SPACE);
    } else if (r->err < 0) {
        damage_halt(g, r->err, r->msg.text);
    } else {
        r->store->short_of_room = space_is_short(g->node); /* so that new pages wait for a flush */
        kv_close(TAKE(g->kv));
        group_take_state(g, r->store, r->kv);
        catch_up(g);
    }
    g_free(r);
}

void store_full_house(struct group *g)
{
    struct store_maker *stores = g->node->env.stores;
    /* The collector's own flush may have failed, and it frees nothing until the store is reopened. */
    if (g->phase == PHASE_RUNNING && g->store && pages_error(g->store->pages) == -ERR_NO_SPACE)
        note_full(g);
    if (!group_is_full(g) || g->phase == PHASE_REOPENING || !space_for_opening(g->node) ||
        checkpoint_busy(g) || (g->flushing && !g->flush_done))
        return;
    fall_silent(g); /* the state goes back behind the core, and WAITs lose their watches */
    compact_reopened(g);
    struct reopening *r = g_new(struct reopening, 1);
    *r = (struct reopening){
        .job = {.work = reopen_work, .done = reopen_done},
        .group = g,
        .store = group_detach_store(g),
    };
    replica_enter(g, PHASE_REOPENING);
    stores->submit(stores, &r->job);
}
