/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Keeps buffered appends ahead of those that other mounts make later.
 *
 * Appends are buffered only while the leader has promised to recall the inode before another mount changes it. That
 * recall stays late until they are stored. The other mount's append then loses its compare, and lands behind them.
 *
 * The promise is kept in the vnode, because the cache entry is invalid during each flush, and may be evicted. It counts
 * while the mount is in contact with the leader. On a slow link the mount's own lease has gaps, but the leader's has none.
 *
 * If contact ends while appends are unstored, nothing keeps them ahead any more. Later ones join them until a flush gets
 * through. The order is at risk already, and a logger would otherwise stop its service for the whole outage.
 *
 * Buffered attributes (pending_attrs.c) stay ahead of other mounts' changes by the same promise.
 *
 * The flushers work on one file at a time, and another mount waits for one lease only. So recalled files have threads of
 * their own, which exist only while there is work.
 */
#include "fs/data/data_impl.h"

#include "cluster/base/clock.h"
#include "cluster/base/task_pool.h"
#include "cluster/client/lease.h"

#define THREADS_MAX 16
/* Longer than any change waits for a recall, and than the mount that has lost its compare needs for its next try. */
#define RECALL_MS 2000
/* After a promise or a lease was sought in vain, it is not sought or awaited for so long. */
#define UNPROMISED_MS 1000
#define UNLEASED_MS   10000
/* With write-back, so many appends go to the log before a round trip for the promise is worth while. */
#define LOGGED_APPENDS 16

static uint16_t shard_of(const struct vnode *vn)
{
    return (uint16_t)ino_shard(vn->ino);
}

/* With vnode.lock held. */
static bool has_appends(const struct vnode *vn)
{
    return vn->dirty.tail || vn->flushing.tail;
}

/* With vnode.lock held. */
static bool must_stay_ahead(const struct vnode *vn)
{
    return has_appends(vn) || inode_has_pending_attrs(vn->v, vn->ino);
}

/* --- the promise ------------------------------------------------------------------------------ */

/* With vnode.lock held. A recall invalidates the entry before it takes that lock, so none is missed. A write delegation
 * makes entries valid without a promise, so with write-back only a reply counts. */
static bool has_promise(struct vnode *vn)
{
    struct inode n;
    if (!vn->order.is_promised && !volume_has_log(vn->v))
        vn->order.is_promised =
            cache_inode(vn->v->cache, clock_boot_ns(), vn->ino, NULL, &n) == CACHED_VALID &&
            n.data_version == vn->appended;
    return vn->order.is_promised;
}

bool append_order_admit(struct vnode *vn)
{
    struct append_order *o = &vn->order;
    if (clock_mono_ns() < o->yields_until_ns)
        return false;
    if (!client_await_contact(vn->v->client, shard_of(vn), 0))
        return o->is_joinable && has_appends(vn);
    o->is_joinable = has_promise(vn);
    return o->is_joinable;
}

struct append_ask append_order_ask(struct vnode *vn)
{
    return (struct append_ask){cache_ask_inode(vn->v->cache, vn->ino), vn->order.recalls};
}

void append_order_note_reply(struct vnode *vn, struct append_ask ask, const struct txn *t)
{
    const bool is_logged = volume_has_logged(vn->v, vn->ino);
    pthread_mutex_lock(&vn->lock);
    vn->order.is_joinable = false;
    vn->order.logged = is_logged ? vn->order.logged + 1 : 0;
    vn->order.is_promised |= ask.recalls == vn->order.recalls &&
                             cache_lease_holds(vn->v->cache, ask.since, t->promise, 0);
    pthread_mutex_unlock(&vn->lock);
}

/* The reply to an append carries none if the block lies in another group. The caller has the flush slot, so that this
 * mount's change is not taken for another's. */
static void ask_for_promise(struct vnode *vn)
{
    struct txn t CLEANUP(txn_finish) = {.keep = true};
    const struct append_ask ask = append_order_ask(vn);
    struct inode n;
    txn_get(&t, KEY(key_inode(vn->ino)));
    if (volume_has_log(vn->v)) /* no delegation answers that, so the leader is asked */
        txn_get(&t, KEY(key_orphan(vn->ino)));
    if (volume_run_reads(vn->v, &t) || inode_decode(vn->ino, t.reply.reads[0].value, &n))
        return;
    vnode_learn(vn, &n);
    append_order_note_reply(vn, ask, &t);
}

static bool is_promised(struct vnode *vn)
{
    pthread_mutex_lock(&vn->lock);
    const bool has = has_promise(vn);
    pthread_mutex_unlock(&vn->lock);
    return has;
}

static bool may_seek(struct vnode *vn)
{
    const struct append_order *o = &vn->order;
    pthread_mutex_lock(&vn->lock);
    const bool is_early = !o->is_promised && o->logged > 0 && o->logged < LOGGED_APPENDS;
    const bool may = !is_early && clock_mono_ns() >= MAX(o->yields_until_ns, o->seeks_from_ns);
    pthread_mutex_unlock(&vn->lock);
    return may;
}

/* An idle mount has given its lease up. The next one takes no longer than an append, and costs no request. */
static bool await_contact(struct vnode *vn)
{
    const bool waits = clock_mono_ns() >= vn->order.waits_from_ns;
    const bool has_contact = client_await_contact(vn->v->client, shard_of(vn),
                                                  waits ? clock_deadline(CALLBACK_LEASE_MS) : 0);
    if (waits && !has_contact)
        vn->order.waits_from_ns = clock_deadline(UNLEASED_MS);
    return has_contact;
}

bool append_order_seek(struct vnode *vn)
{
    if (!may_seek(vn) || !await_contact(vn))
        return false;
    if (!is_promised(vn) && vnode_claim(vn) == 0) {
        if (!is_promised(vn))
            ask_for_promise(vn);
        vnode_release(vn);
    }
    const bool has_found = is_promised(vn);
    if (!has_found)
        vn->order.seeks_from_ns = clock_deadline(UNPROMISED_MS);
    return has_found;
}

/* --- recalls ---------------------------------------------------------------------------------- */

/* What other mounts wait for of one file. */
struct recalled {
    fs_ino ino;
    GArray *recalls;   /* struct late_recall */
    uint64_t until_ns; /* then nobody waits for it any more */
};

static void recalled_free(void *recalled)
{
    struct recalled *r = recalled;
    g_array_free(r->recalls, TRUE);
    g_free(r);
}

/* What it does not store in time is left to the flushers. An error waits in the vnode for its handles. */
static void store_appends(struct volume *v, fs_ino ino, uint64_t until_ns)
{
    struct vnode *vn CLEANUP(vnode_put) = vnode_find(v, ino);
    if (!vn || clock_mono_ns() >= until_ns || vnode_claim_until(vn, until_ns))
        return;
    pthread_mutex_lock(&vn->lock);
    const bool is_due = must_stay_ahead(vn);
    pthread_mutex_unlock(&vn->lock);
    if (is_due)
        (void)!vnode_flush(vn, FLUSH_MODIFY);
    vnode_release(vn);
}

static void answer_recalls(void *volume, uint64_t ino)
{
    struct volume *v = volume;
    pthread_mutex_lock(&v->lock);
    struct recalled *r = g_hash_table_lookup(v->data->recalled, &ino);
    g_hash_table_steal(v->data->recalled, &ino);
    pthread_mutex_unlock(&v->lock);
    if (!r) /* the previous run has taken them along */
        return;
    store_appends(v, ino, r->until_ns);
    for (guint i = 0; i < r->recalls->len; i++)
        client_finish_recall(v->client, g_array_index(r->recalls, struct late_recall, i));
    recalled_free(r);
}

/* Delays the recall that this thread is telling, if any, until the appends of the file are stored. If the pool has
 * stopped, the flushers store them, and the delay ends with the lease. */
static void queue_recalled(struct volume *v, fs_ino ino)
{
    const struct late_recall recall = client_delay_recall(v->client);
    pthread_mutex_lock(&v->lock);
    struct recalled *r = g_hash_table_lookup(v->data->recalled, &ino);
    if (!r) {
        r = g_new(struct recalled, 1);
        *r = (struct recalled){.ino = ino, .recalls = g_array_new(FALSE, FALSE, sizeof(recall))};
        g_hash_table_insert(v->data->recalled, &r->ino, r);
    }
    g_array_append_val(r->recalls, recall);
    r->until_ns = clock_deadline(RECALL_MS);
    pthread_mutex_unlock(&v->lock);
    task_pool_push(v->data->recall_pool, ino);
}

/* is_named: another mount is about to change this very inode. Otherwise it is unknown which promises have ended. */
static void end_promise(struct vnode *vn, bool is_named)
{
    struct append_order *o = &vn->order;
    struct inode n;
    pthread_mutex_lock(&vn->lock);
    o->recalls++;
    if (o->is_promised && (is_named || cache_inode(vn->v->cache, clock_boot_ns(), vn->ino, NULL,
                                                   &n) != CACHED_VALID)) {
        o->is_promised = false;
        o->awaited_until_ns = clock_deadline(RECALL_MS);
    }
    /* Each change of a third mount recalls the inode again, until the first recall is finished. */
    const bool is_due =
        !o->is_promised && must_stay_ahead(vn) && clock_mono_ns() < o->awaited_until_ns;
    if (is_due && is_named) /* or the other mount would lose each of its tries */
        o->yields_until_ns = clock_deadline(RECALL_MS);
    pthread_mutex_unlock(&vn->lock);
    if (is_due)
        queue_recalled(vn->v, vn->ino);
}

void append_order_on_recall(struct volume *v, fs_ino ino)
{
    if (ino) {
        struct vnode *vn CLEANUP(vnode_put) = vnode_find(v, ino);
        if (vn)
            end_promise(vn, true);
        return;
    }
    g_autoptr(GPtrArray) all = vnodes_all(v);
    for (guint i = 0; i < all->len; i++)
        end_promise(all->pdata[i], false);
}

void append_order_init(struct volume *v)
{
    v->data->recalled = g_hash_table_new_full(ino_hash, g_int64_equal, NULL, recalled_free);
    v->data->recall_pool = task_pool_create(THREADS_MAX, answer_recalls, v);
}

void append_order_stop(struct volume *v)
{
    task_pool_stop(v->data->recall_pool);
}

void append_order_finish(struct volume *v)
{
    task_pool_destroy(v->data->recall_pool);
    g_hash_table_destroy(v->data->recalled);
}
