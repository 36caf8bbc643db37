/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/node/replica/rebuild.h"
#include "cluster/node/member/membership.h"
#include "cluster/node/member/replica_drop.h"
#include "cluster/node/replica/damage.h"
#include "cluster/node/replica/refill.h"
#include "cluster/node/replica/snapshot_recv.h"
#include "cluster/node/replica/space.h"
#include "cluster/node/replica/table.h"
#include "cluster/node/replica/transfer_room.h"

struct rebuild {
    struct store_job job;
    struct group *group;
    enum rebuild_with with;
    enum { REBUILD_LOGS, REBUILD_EXCHANGES, REBUILD_OPENS } step;
    raft_index last;     /* of the log, when it was logged again */
    struct store *store; /* the old one until the job has closed it, then the new one, or NULL */
    struct kv *kv;       /* of the new one */
    int err;             /* of the exchange */
    bool verifies;
    int open_err; /* of the new store */
    struct errmsg open_msg;
};

/* --- the log ---------------------------------------------------------------------------------- */

void rebuild_halt(struct group *g)
{
    struct raft_status s;
    if (group_is_halted(g))
        return;
    raft_get_status(g->raft, &s);
    replica_enter(g, PHASE_HALTED); /* if the store is full, the new replica finds that out */
    g->log_start = MAX(g->flushed, s.first - 1);
    g->to_apply = NULL;
    g->n_to_apply = 0;
    group_yield(g);
    snapshot_recv_drop(g);
}

void rebuild_log_again(struct group *g)
{
    struct wal *log = g->node->wal;
    struct raft_restore s;
    ASSERT(group_is_halted(g));
    raft_save(g->raft, g->log_start, &s);
    wal_join(log); /* the entries may have been acknowledged */
    if (s.suspect) {
        wal_suspect(log, g->gid, s.hard.term, s.hard.vote, s.snap_index, s.snap_term,
                    s.snap_time_ns);
    } else {
        wal_hard(log, g->gid, s.hard.term, s.hard.vote);
        wal_start(log, g->gid, s.snap_index, s.snap_term, s.snap_time_ns, true);
    }
    group_log_entries(g, s.entries, (unsigned)s.n_entries);
    wal_joined(log);
}

void rebuild_begin(struct group *g, enum rebuild_with with, raft_index index)
{
    struct raft_status s;
    ASSERT(!g->rebuild);
    rebuild_halt(g);
    raft_get_status(g->raft, &s);
    g->rebuild = g_new(struct rebuild, 1);
    *g->rebuild = (struct rebuild){.group = g, .with = with, .last = s.last};
    if (with == REBUILD_RECEIVED) {
        g->log_start = MIN(g->log_start, index);
    } else {
        snapshot_recv_drop(g);
        if (with == REBUILD_EMPTY)
            g->log_start = s.first - 1;
    }
    rebuild_log_again(g);
    node_log_ticket(g->node, g, 0);
}

void rebuild_verify_afterwards(struct group *g)
{
    g->rebuild->verifies = true;
}

/* What recovery would find. The entries are borrowed from the core; the caller frees the array. */
static struct wal_group log_of(const struct group *g)
{
    struct raft_restore s;
    raft_save(g->raft, g->log_start, &s);
    struct wal_entry *entries = g_new(struct wal_entry, s.n_entries + 1);
    for (size_t i = 0; i < s.n_entries; i++)
        entries[i] = group_log_entry(&s.entries[i]);
    return (struct wal_group){
        .gid = g->gid,
        .term = s.hard.term,
        .vote = s.hard.vote,
        .start_index = s.snap_index,
        .start_term = s.snap_term,
        .start_time = s.snap_time_ns,
        .entries = entries,
        .n_entries = s.n_entries,
        .suspect = s.suspect,
    };
}

/* --- the store -------------------------------------------------------------------------------- */

static int exchange(const struct rebuild *r)
{
    const struct group *g = r->group;
    struct store_maker *stores = g->node->env.stores;
    g_autofree char *received = snapshot_recv_dir(g->dir);
    int err = 0;
    switch (r->with) {
    case REBUILD_OWN:
        break;
    case REBUILD_RECEIVED:
        err = stores->replace(stores, received, g->dir);
        if (err == 0)
            damage_clean(g);
        break;
    case REBUILD_EMPTY:
        damage_clean(g);
        err = stores->destroy(stores, g->dir);
        break;
    case REBUILD_SUSPECT: /* an empty store must not take the place of one that was put aside */
        err = g->applied > 0 || g->store_unopened ? damage_put_aside(g)
                                                  : stores->destroy(stores, g->dir);
        break;
    }
    return err;
}

static void exchange_work(struct store_job *j)
{
    struct rebuild *r = container_of(j, struct rebuild, job);
    struct store *old = TAKE(r->store);
    if (old)
        old->ops->close(old);
    r->err = exchange(r);
    if (r->err == 0)
        r->open_err = group_open_store(r->group->node, r->group->gid, r->group->dir, &r->store,
                                       &r->kv, &r->open_msg);
}

static void exchange_done(struct store_job *j)
{
    container_of(j, struct rebuild, job)->step = REBUILD_OPENS;
}

static void exchange_begin(struct rebuild *r)
{
    struct store_maker *stores = r->group->node->env.stores;
    r->store = group_detach_store(r->group);
    r->step = REBUILD_EXCHANGES;
    r->job = (struct store_job){.work = exchange_work, .done = exchange_done};
    stores->submit(stores, &r->job);
}

/* --- the new replica -------------------------------------------------------------------------- */

static void tell(const struct rebuild *r)
{
    const struct group *g = r->group;
    static const char *const texts[] = {
        [REBUILD_OWN] = "the state store that it has",
        [REBUILD_RECEIVED] = "the state that it has received",
        [REBUILD_EMPTY] = "its log; the state store was removed",
        [REBUILD_SUSPECT] = "nothing, and is filled by its leader; the state store was put aside",
    };
    node_log(g->node, r->with == REBUILD_RECEIVED ? LOG_INFO : LOG_WARN,
             "rebuild gid=%u: the replica begins anew with %s", g->gid, texts[r->with]);
}

static bool retries_unopened(const struct rebuild *r)
{
    return r->with == REBUILD_OWN && r->group->store_unopened;
}

/* A failing disk gives errors of all kinds, and the node has done without this store so far. */
static bool is_unopened(const struct rebuild *r)
{
    if (retries_unopened(r))
        return r->open_err < 0 && r->open_err != -ERR_WRONG_CLUSTER;
    return r->open_err == -ERR_CORRUPT;
}

static void replace_replica(struct rebuild *r)
{
    struct group *old = r->group, *g = NULL;
    struct node *n = old->node;
    struct errmsg msg = {""};
    struct wal_group w = log_of(old);
    ASSERT(w.start_index + w.n_entries == r->last);
    if (r->err < 0)
        node_fatal(n, r->err, "group %u: replace the state store in %s", old->gid, old->dir);
    tell(r);
    if (r->with != REBUILD_OWN)
        damage_forget(old);
    if (r->with == REBUILD_SUSPECT) {
        g_free(w.entries);
        w = (struct wal_group){.gid = w.gid, .term = w.term, .vote = w.vote, .suspect = true};
        wal_suspect(n->wal, w.gid, w.term, w.vote, 0, 0, 0);
    } else {
        wal_hard(n->wal, w.gid, w.term, w.vote); /* so that the ticket below has a record */
    }
    group_fail_requests(old, -ERR_NOT_LEADER);
    /* After an error of another kind group_open tries again, and judges it. */
    const struct group_origin origin = {
        .store = TAKE(r->store),
        .kv = TAKE(r->kv),
        .damaged = group_is_damaged(old) && !old->store_unopened,
        .unopened = is_unopened(r) ? r->open_msg.text : NULL,
    };
    int err = group_open(n, w.gid, &w, &origin, &g, &msg);
    g_free(w.entries);
    if (err == -ERR_REMOVED || err == -ERR_WRONG_CLUSTER) {
        membership_end_as(n, arena_strdup(&n->memory, msg.text));
        return;
    }
    if (err < 0)
        node_fatal(n, err, "group %u: begin anew: %s", w.gid, msg.text);
    refill_inherit(g, old);
    transfer_room_inherit(g, old);
    if (r->verifies)
        refill_verify_own(g);
    if (r->with == REBUILD_RECEIVED) {
        n->counters.repairs++;
        node_log(n, LOG_INFO, "repaired gid=%u: has a sound state as of entry %" G_GUINT64_FORMAT,
                 g->gid, g->applied);
    }
    table_remove(n, old);
    group_destroy(old);
    g->starting = true; /* a new core takes its whole log for durable */
    node_log_ticket(n, g, 0);
    table_add(n, g);
}

static bool may_go_on(const struct rebuild *r)
{
    const struct group *g = r->group;
    struct node *n = g->node;
    /* A new replica begins with the members in its row. */
    bool has_row = g->gid == 0 || kv_group(node_group(n, 0)->kv, g->gid);
    /* A retry may fail for lack of room. If it waited, the replica could not be dropped. */
    bool has_room = r->with == REBUILD_EMPTY || retries_unopened(r) || r->step == REBUILD_OPENS ||
                    space_for_flush(n);
    return has_row && has_room && n->n_cleaning == 0 && replica_is_unused(g);
}

void rebuild_tick(struct node *n)
{
    for (guint i = 0; i < n->groups->len && !n->removed; i++) {
        struct rebuild *r = ((struct group *)g_ptr_array_index(n->groups, i))->rebuild;
        if (!r || !may_go_on(r))
            continue;
        if (r->step == REBUILD_LOGS)
            exchange_begin(r);
        else if (r->step == REBUILD_OPENS)
            replace_replica(r);
    }
}

void rebuild_finish(struct group *g)
{
    struct rebuild *r = TAKE(g->rebuild);
    if (!r)
        return;
    kv_close(r->kv);
    if (r->store)
        r->store->ops->close(r->store);
    g_free(r);
}
