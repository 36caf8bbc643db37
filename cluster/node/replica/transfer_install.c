/* SPDX-License-Identifier: Apache-2.0 */
/* A state that has arrived takes the place of the store (snapshot.h). */
#include "cluster/node/replica/snapshot_recv.h"
#include "cluster/base/lack.h"
#include "cluster/kv/lost/same_values.h"
#include "cluster/kv/snapshot/marks.h"
#include "cluster/node/member/membership.h"
#include "cluster/node/replica/checkpoint.h"
#include "cluster/node/replica/compact.h"
#include "cluster/node/replica/damage.h"
#include "cluster/node/replica/rebuild.h"
#include "cluster/node/replica/refill.h"
#include "cluster/node/replica/table.h"
#include "cluster/node/replica/transfer_cleanup.h"
#include "cluster/node/replica/transfer_room.h"
#include "cluster/node/replica/verify.h"
#include "cluster/store/pages/arrival.h"

/* A copy of the sender's damage must not wait in `partial/` for the next transfer. */
static void refuse_damaged(struct group *g, const char *why)
{
    node_log(g->node, LOG_ERROR, "snapshot-damaged gid=%u from=%u: %s", g->gid, g->recv->from, why);
    snapshot_recv_refuse(g, -ERR_CORRUPT);
    transfer_partial_discard(g, RAFT_NONE);
}

/* --- behind the leader: the core goes on with the new state ------------------------------------ */

struct install {
    struct store_job job;
    struct group *group;
    struct store *old, *store; /* closed, opened */
    struct kv *kv;             /* opened */
    int err;
    bool undone; /* the new state is damaged, and the old one is back in its place */
    struct errmsg msg;
};

static void install_work(struct store_job *j)
{
    struct install *in = container_of(j, struct install, job);
    const struct group *g = in->group;
    struct store_maker *stores = g->node->env.stores;
    g_autofree char *dir = snapshot_recv_dir(g->dir);
    in->old->ops->close(in->old);
    in->old = NULL;
    in->err = stores->replace(stores, dir, g->dir);
    if (in->err < 0) {
        errmsg_set(&in->msg, in->err, "rename %s to %s: %s", dir, g->dir, err_text(in->err));
        return;
    }
    in->err = group_open_store(g->node, g->gid, g->dir, &in->store, &in->kv, &in->msg);
    in->undone = damage_shows(in->err) && stores->replace(stores, dir, g->dir) == 0;
}

static void install_abandon(struct install *in)
{
    kv_close(in->kv);
    if (in->store)
        in->store->ops->close(in->store);
    if (in->old)
        in->old->ops->close(in->old);
}

/* The core has been left alone since install_begin(), so what was checked there still holds. */
static void take_installed(struct group *g, struct install *in)
{
    struct node *n = g->node;
    struct snap_recv *r = g->recv;
    kv_close(TAKE(g->kv));
    group_take_state(g, in->store, in->kv);
    if (g->applied != r->index || g->applied_term != r->index_term)
        node_fatal(n, -ERR_CORRUPT,
                   "group %u: the snapshot of entry %" G_GUINT64_FORMAT
                   " holds the state of entry %" G_GUINT64_FORMAT,
                   g->gid, r->index, g->applied);
    if (!raft_install(g->raft, r->from, r->term, r->index, r->index_term, r->index_time, &r->conf))
        node_fatal(n, -ERR_CORRUPT,
                   "group %u: the core does not take the snapshot of entry %" G_GUINT64_FORMAT,
                   g->gid, r->index);
    replica_enter(g, PHASE_RUNNING);
    group_touch(g);
    compact_reset(g);
    membership_applied(g);
    n->counters.snapshots_installed++;
    node_log(n, LOG_INFO,
             "snapshot-installed gid=%u from=%u index=%" G_GUINT64_FORMAT
             " bytes=%" G_GUINT64_FORMAT " log=reset reused=%" G_GUINT64_FORMAT,
             g->gid, r->from, r->index, snapshot_recv_bytes(r), snapshot_recv_reused(r));
    snapshot_recv_accept(g, false);
}

/* The damage may also be in a file of the own store that was reused. */
static void take_undone(struct group *g, const struct install *in)
{
    if (g->recv->plan && g->recv->plan->reused > 0)
        damage_found(g, in->err, "a transfer that reused its files");
    refuse_damaged(g, in->msg.text);
    rebuild_begin(g, REBUILD_OWN, 0);
}

static void install_done(struct store_job *j)
{
    struct install *in = container_of(j, struct install, job);
    struct group *g = in->group;
    if (g->node->ending)
        install_abandon(in);
    else if (in->undone)
        take_undone(g, in);
    else if (in->err < 0)
        node_fatal(g->node, in->err, "%s", in->msg.text);
    else
        take_installed(g, in);
    g_free(in);
}

/* From here on to take_installed the replica is as silent as if its process had been stopped. */
static void install_begin(struct group *g)
{
    struct snap_recv *r = g->recv;
    if (group_is_full(g) || !raft_wants_snapshot(g->raft, r->index, r->index_term)) {
        snapshot_recv_refuse(g, group_is_full(g) ? -ERR_NO_SPACE : -ERR_STALE);
        return;
    }
    group_fail_requests(g, -ERR_NOT_LEADER);
    struct install *in = g_new0(struct install, 1);
    in->job = (struct store_job){.work = install_work, .done = install_done};
    in->group = g;
    in->old = group_detach_store(g);
    replica_enter(g, PHASE_INSTALLING);
    r->installing = r->replaces_store = true;
    r->in->stores->submit(r->in->stores, &in->job);
}

/* --- before that, the new state is read -------------------------------------------------------- */

/* The received store is opened by a job, verified, and closed by a job. A damaged replica verifies all
 * of it. Any replica reads the pages and blobs that have arrived, for they may be bad at the sender, and the own
 * store, which is about to go, may have the only sound copy.
 *
 * The sender's page files are deferred: the store adopts the local pages first, and stays open while those
 * arrive that it still needs. */
struct inspection {
    struct store_job open, adopt, read_pages, close;
    struct node *node;
    struct group *group; /* NULL: the transfer has ended */
    uint32_t gid;
    char *dir;
    char *own_dir, *aside_dir, *partial_dir, *unconfirmed_dir;
    struct store *store; /* NULL: it is not open */
    uint64_t index, term;
    int err;
    struct errmsg msg;
    bool is_refill, may_reject;
    struct verify *verify;
    struct store_job *reading; /* `adopt` or `read_pages`, while it is under way; else NULL */
    struct arrival arrival;
    struct same_values same;
    bool has_pages;             /* says the state; else it is from before KV_CMD_PAGES */
    struct delta_writer *delta; /* if it has deferred the page files; else NULL */
    bool adopts;
    bool whole_files_fit;
    uint64_t adopted; /* bytes */
};

static bool has_large_values(struct store_files *fs, const char *dir)
{
    g_autoptr(GArray) files = NULL;
    int err = fs->list(fs, dir, &files);
    for (guint i = 0; err == 0 && i < files->len; i++)
        if (g_str_has_suffix(file_list_at(files, i)->name, PAGE_FILE_SUFFIX) ||
            g_str_has_suffix(file_list_at(files, i)->name, ".blob"))
            return true;
    return err < 0 && err != -ERR_NOT_FOUND;
}

/* The local files count too, since the sender may have lost all of its own. */
static bool involves_large_values(struct store_files *fs, const struct inspection *i)
{
    for (const char *const *dir = i->arrival.dirs; *dir; dir++)
        if (has_large_values(fs, *dir))
            return true;
    return has_large_values(fs, i->dir);
}

static void open_work(struct store_job *j)
{
    struct inspection *i = container_of(j, struct inspection, open);
    struct store_maker *stores = i->node->env.stores;
    struct kv *kv = NULL;
    uint64_t time;
    if (!i->is_refill && !i->delta && !involves_large_values(stores->files, i))
        return;
    i->err = stores->open(stores, i->dir, &i->store, &i->msg);
    if (i->err == 0)
        i->err = kv_open(i->store, i->gid, i->node->config.shards, &kv, &i->msg);
    if (i->err < 0)
        return;
    kv_applied(kv, &i->index, &i->term, &time);
    i->has_pages = kv_has_pages(kv);
    if (i->has_pages)
        pages_store_list(i->store->pages);
    for (unsigned shard = 0; shard < i->node->config.shards; shard++)
        i->same.is_served[shard] = shard_served(kv_shard(kv, shard));
    kv_close(kv);
}

static void close_work(struct store_job *j)
{
    struct store *store = TAKE(container_of(j, struct inspection, close)->store);
    if (store)
        store->ops->close(store);
}

static void close_done(struct store_job *j)
{
    struct inspection *i = container_of(j, struct inspection, close);
    close_work(j); /* if the job was given up */
    g_free(i->dir);
    g_free(i->own_dir);
    g_free(i->aside_dir);
    g_free(i->partial_dir);
    g_free(i->unconfirmed_dir);
    same_values_finish(&i->same);
    g_free(i);
}

static void end_refill(struct inspection *i, int err)
{
    struct group *g = i->group;
    const struct snap_recv *r = g->recv;
    const raft_index index = r->index;
    const uint64_t adopted = i->adopted;
    if (err_is_lack(err)) {
        snapshot_recv_refuse(g, err);
    } else if (err < 0) {
        refuse_damaged(g, i->msg.text[0] ? i->msg.text : err_text(err));
        refill_rejected(g);
    } else {
        node_log(g->node, LOG_INFO,
                 "snapshot-verified gid=%u from=%u index=%" G_GUINT64_FORMAT
                 " bytes=%" G_GUINT64_FORMAT " reused=%" G_GUINT64_FORMAT,
                 g->gid, r->from, index, snapshot_recv_bytes(r), snapshot_recv_reused(r));
        g->node->counters.snapshots_installed++;
        raft_learn_commit(g->raft, r->term, index, r->index_term); /* logged before the exchange */
        snapshot_recv_accept(g, true);
        rebuild_begin(g, REBUILD_RECEIVED, index);
        if (adopted > 0)
            rebuild_verify_afterwards(g);
    }
}

static void inspection_end(struct inspection *i, int err)
{
    struct group *g = i->group;
    if (err == -ERR_NO_SPACE) {
        snapshot_recv_lacks_room(g, 0);
    } else if (i->is_refill) {
        end_refill(i, err);
    } else if (err_is_lack(err)) {
        snapshot_recv_refuse(g, err);
    } else if (err < 0) {
        if (g->recv->plan && g->recv->plan->reused > 0)
            refill_verify_own(g); /* the damage may be in a file that was reused */
        refuse_damaged(g, i->msg.text[0] ? i->msg.text : err_text(err));
    } else {
        transfer_install_stop(g->recv);
        g->recv->installing = false;
        g->recv->is_inspected = true;
        transfer_install_if_possible(g);
    }
}

static void find_own_store(struct inspection *i)
{
    struct group *g = i->group;
    ASSERT(i->store);
    i->arrival.store = i->store->pages;
    i->arrival.old = g->store ? g->store->pages : NULL;
    i->same.store = i->store;
    i->same.earlier = g->store;
    if (!g->store || g->applied > i->index || !kv_has_pages(g->kv) || PARTS_ANY(g, distrusts) ||
        kv_settle(g->kv) < 0)
        return;
    for (unsigned shard = 0; shard < i->node->config.shards; shard++) {
        i->same.is_paged[shard] = kv_stores_bodies(g->kv, shard);
        i->same.is_served[shard] &= shard_served(kv_shard(g->kv, shard));
    }
}

static void start_reading(struct inspection *i, struct store_job *job)
{
    i->reading = job;
    i->arrival.cancel = false;
    i->node->env.stores->submit_read(i->node->env.stores, job, false);
}

static void stop_reading(struct inspection *i)
{
    i->arrival.cancel = true;
    if (i->reading)
        i->node->env.stores->forget_read(i->node->env.stores, TAKE(i->reading));
}

static void read_pages_work(struct store_job *j)
{
    struct inspection *i = container_of(j, struct inspection, read_pages);
    i->err = pages_verify(&i->arrival);
    /* Nothing vouches for the own copy of such a value. But the sender can ask for it. */
    if (i->err == 0 && i->may_reject && pages_lack_plain_value(&i->arrival))
        i->err = errmsg_set(&i->msg, -ERR_CORRUPT, "it lacks a value that this store can read");
}

static void read_pages_done(struct store_job *j)
{
    struct inspection *i = container_of(j, struct inspection, read_pages);
    i->reading = NULL;
    if (i->arrival.n_unconfirmed > 0)
        node_log(i->node, LOG_WARN,
                 "pages-unconfirmed gid=%u pages=%u: they are bad in the received state, and this "
                 "node's copies may be outdated; the copies are saved in %s, see "
                 "raftfs-troubleshooting(7)",
                 i->gid, i->arrival.n_unconfirmed, i->unconfirmed_dir);
    if (!i->node->ending)
        inspection_end(i, i->err);
}

static void read_pages(struct inspection *i)
{
    find_own_store(i);
    start_reading(i, &i->read_pages);
}

/* A file with gaps has no identity, so a later transfer must read it to find its pages. That is not
 * worth the sender's garbage alone. */
static unsigned gaps_max(const struct inspection *i)
{
    return i->adopted > 0 || !i->whole_files_fit ? FILE_GAPS_MAX : 0;
}

static void adopt_work(struct store_job *j)
{
    struct inspection *i = container_of(j, struct inspection, adopt);
    g_autoptr(GArray) missing = NULL;
    g_autoptr(GArray) gaps = NULL;
    i->err = i->adopts ? pages_adopt(&i->arrival, &i->adopted) : 0;
    if (i->err == 0)
        i->err = pages_list_missing(&i->arrival, gaps_max(i), &missing, &gaps);
    if (i->err == 0)
        i->err = delta_ask_deferred(i->delta, missing, gaps);
}

static void adopt_done(struct store_job *j)
{
    struct inspection *i = container_of(j, struct inspection, adopt);
    i->reading = NULL;
    if (i->node->ending)
        return;
    if (i->err < 0) {
        inspection_end(i, i->err);
        return;
    }
    const struct delta_plan *rest = delta_writer_plan(i->delta);
    i->node->counters.snapshot_bytes_reused += i->adopted;
    i->group->recv->adopted = i->adopted;
    if (i->adopted > 0)
        node_log(i->node, LOG_INFO, "pages-kept gid=%u bytes=%" G_GUINT64_FORMAT, i->gid,
                 i->adopted);
    if (rest->size > rest->list_size)
        snapshot_recv_continue(i->group, rest);
    else
        read_pages(i);
}

/* A store that is damaged by the number of its bad pages has no files that are worth keeping. */
static void adopt_pages(struct inspection *i)
{
    find_own_store(i);
    i->adopts =
        !i->arrival.old || pages_count_damage(i->arrival.old).damaged < DAMAGED_VALUES_MAX / 2;
    i->whole_files_fit = transfer_room_fits(i->group, i->group->recv->plan->deferred_size);
    start_reading(i, &i->adopt);
}

/* The reading starts again without the own store. An adoption cannot, since it has linked files. */
void transfer_install_store_closing(struct group *g)
{
    struct inspection *i = g->recv ? g->recv->inspection : NULL;
    if (!i || !i->reading || !i->arrival.old)
        return;
    if (i->reading == &i->adopt) {
        snapshot_recv_refuse(g, -ERR_BUSY);
        return;
    }
    stop_reading(i);
    i->arrival.old = NULL;
    start_reading(i, &i->read_pages);
}

static void on_verified(void *arg, int err)
{
    struct inspection *i = arg;
    if (err < 0) {
        inspection_end(arg, err);
    } else if (i->delta) {
        adopt_pages(i);
    } else {
        read_pages(i);
    }
}

static void open_done(struct store_job *j)
{
    struct inspection *i = container_of(j, struct inspection, open);
    if (!i->group || i->node->ending)
        return;
    const struct snap_recv *r = i->group->recv;
    if (i->err == 0 && i->store && (i->index != r->index || i->term != r->index_term))
        i->err = errmsg_set(&i->msg, -ERR_CORRUPT, "it holds the state of another entry");
    if (i->err < 0 || !(i->is_refill || i->has_pages || i->delta))
        inspection_end(i, i->err);
    else if (!i->is_refill)
        on_verified(i, 0);
    else if (i->delta)
        i->verify = verify_tables_create(i->node, i->store, on_verified, i);
    else
        i->verify = verify_create(i->node, i->store, on_verified, i);
}

static void inspection_begin(struct group *g)
{
    struct snap_recv *r = g->recv;
    struct inspection *i = r->inspection = g_new(struct inspection, 1);
    *i = (struct inspection){
        .open = {.work = open_work, .done = open_done},
        .adopt = {.work = adopt_work, .done = adopt_done},
        .read_pages = {.work = read_pages_work, .done = read_pages_done},
        .is_refill = group_is_halted(g),
        .may_reject = group_is_halted(g) && !refill_has_rejected(g),
        .close = {.work = close_work, .done = close_done},
        .node = g->node,
        .group = g,
        .gid = g->gid,
        .dir = snapshot_recv_dir(g->dir),
        .own_dir = g_strdup(g->dir),
        .aside_dir = damage_aside_dir(g),
        .partial_dir = delta_partial_dir(g->dir),
        .unconfirmed_dir = g_build_filename(g->node->config.data_dir, "unconfirmed", NULL),
        .same.cancel = &i->arrival.cancel,
        .delta = r->plan && r->plan->has_deferred ? r->in->delta : NULL,
    };
    i->arrival = (struct arrival){.dirs = {i->own_dir, i->aside_dir, i->partial_dir},
                                  .is_same = same_values_has,
                                  .arg = &i->same,
                                  .unconfirmed_dir = i->unconfirmed_dir};
    r->installing = true;
    r->in->stores->submit(r->in->stores, &i->open);
}

void transfer_install_stop(struct snap_recv *r)
{
    struct inspection *i = TAKE(r->inspection);
    if (!i)
        return;
    i->group = NULL;
    verify_destroy(TAKE(i->verify));
    stop_reading(i);
    if (i->node->ending)
        close_done(&i->close);
    else
        r->in->stores->submit(r->in->stores, &i->close);
}

/* The store cannot be closed during a flush, or while a checkpoint is made that this node began as
 * the leader. A rebuild waits for both by itself. */
void transfer_install_if_possible(struct group *g)
{
    if (!g->recv || !g->recv->complete || g->recv->installing)
        return;
    if (g->recv->inspection) { /* it has waited for the deferred files */
        g->recv->installing = true;
        read_pages(g->recv->inspection);
    } else if (group_is_halted(g) || !g->recv->is_inspected) {
        inspection_begin(g);
    } else if (!g->flushing && !checkpoint_busy(g)) {
        install_begin(g);
    }
}
