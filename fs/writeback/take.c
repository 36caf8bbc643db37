/* SPDX-License-Identifier: Apache-2.0 */
/* Takes or extends the delegation of one shard, on a worker's thread. */
#include "fs/writeback/writeback_impl.h"

#include "cluster/base/proto/delegation.h"

#define TAGS       "IECX"
#define PROBES_MAX 8
#define PROBE_MS   1000

struct take {
    struct txn t;
    GArray *inodes; /* struct wanted_inode: those that are claimed */
    bool has_ahead;
    fs_ino first, end;
    fs_ino dirs[TXN_READS_MAX]; /* whose extended attributes it reads */
    uint64_t xattr_changes;
    struct cache_ask since;
};

/* --- the lease -------------------------------------------------------------------------------- */

/* Group 0 stands for shards that the client has not located yet. */
static bool group_has_lease(struct writeback *wb, uint16_t shard)
{
    unsigned group = client_group(wb->o.client, shard);
    pthread_mutex_lock(&wb->lock);
    struct promise p = wb->workers.leases[group];
    pthread_mutex_unlock(&wb->lock);
    return group && cache_lease_holds(wb->o.cache, cache_ask_inode(wb->o.cache, 0), p, 0);
}

/* A TAKE counts only under a lease that the mount knew when it was sent. So the first one in a group is
 * preceded by reads of a key that never exists, until one is promised. */
static bool await_lease(struct writeback *wb, uint16_t shard)
{
    for (unsigned tries = 0; tries < PROBES_MAX; tries++) {
        if (group_has_lease(wb, shard))
            return true;
        struct txn t CLEANUP(txn_finish) = {.keep = true};
        txn_get(&t, KEY(key_orphan(ino_make(shard, 0, 0))));
        if (txn_run(wb->o.client, &t, PROBE_MS, &wb->stop))
            return false;
        bool leased = cache_lease_holds(wb->o.cache, cache_ask_inode(wb->o.cache, 0), t.promise, 0);
        unsigned group = client_group(wb->o.client, shard);
        pthread_mutex_lock(&wb->lock);
        if (leased)
            wb->workers.leases[group] = t.promise;
        else
            writeback_sleep(wb, &wb->changed, clock_mono_ns() + MILLISECONDS(tries));
        pthread_mutex_unlock(&wb->lock);
        if (leased)
            return true;
    }
    return false;
}

/* --- the request ------------------------------------------------------------------------------ */

/* Moves the wanted inodes of one kind into the claim. False: the delegation is full. */
static bool claim_inodes(const struct write_delegation *d, const GArray *wanted, bool ahead,
                         struct take *take)
{
    for (guint i = 0; i < wanted->len; i++) {
        const struct wanted_inode *w = &g_array_index(wanted, struct wanted_inode, i);
        if (w->ahead != ahead || delegation_covers(d, w->ino))
            continue;
        if (d->n_listed + take->inodes->len == DELEGATION_IDS_MAX)
            return false;
        g_array_append_val(take->inodes, *w);
        take->has_ahead |= ahead;
    }
    return true;
}

/* The range begins at the next unused number, so nobody has seen a number in it. rmdir needs to know whether a
 * directory has extended attributes. */
static void build(struct writeback *wb, const struct write_delegation *d, struct take *take)
{
    uint64_t *ids = arena_array(&take->t.arena, take->inodes->len + 1, sizeof(*ids));
    take->t.session = d->session;
    txn_delegated(&take->t, d->shard, d->epoch);
    for (guint i = 0; i < take->inodes->len; i++) {
        const struct wanted_inode *w = &g_array_index(take->inodes, struct wanted_inode, i);
        struct key lo, hi;
        ids[i] = w->ino;
        if (!w->is_dir || take->t.m.n_reads == TXN_READS_MAX)
            continue;
        range_xattrs(w->ino, &lo, &hi);
        take->dirs[txn_keys(&take->t, key_view(&lo), key_view(&hi), 1)] = w->ino;
    }
    if (d->epoch == 0) {
        /* A claim must not be empty. No inode ever gets the last id of a range. */
        const struct ino_range *inos = &wb->placement.inos;
        take->first = ino_make(d->shard, 0, 0) | MIN(inos->next, inos->end - 1);
        take->end = ino_make(d->shard, 0, 0) | inos->end;
    } else if (placement_can_extend(wb, d)) {
        take->first = d->end;
        take->end = ino_make(d->shard, 0, 0) | wb->placement.inos.end;
    }
    const struct delegation_claim claim = {bytes_str(TAGS), ids, take->inodes->len, take->first,
                                           take->end};
    txn_take(&take->t, d->shard, &claim);
    take->xattr_changes = wb->xattr_changes;
    take->since = cache_ask_inode(wb->o.cache, 0);
}

/* --- the answer ------------------------------------------------------------------------------- */

static void add_inodes(struct writeback *wb, struct write_delegation *d, const struct take *take)
{
    const struct msg_txn_reply *reply = &take->t.reply;
    for (guint i = 0; i < take->inodes->len; i++) {
        fs_ino ino = g_array_index(take->inodes, struct wanted_inode, i).ino;
        d->n_listed += !delegation_find_inode(d, ino);
        (void)delegation_add_inode(wb, d, ino);
    }
    for (uint32_t i = 0; i < reply->n_reads && take->xattr_changes == wb->xattr_changes; i++)
        delegation_add_inode(wb, d, take->dirs[i])->no_xattrs = reply->reads[i].n_pairs == 0;
}

static void granted(struct writeback *wb, struct write_delegation *d, const struct take *take)
{
    if (d->epoch == 0) {
        d->epoch = take->t.reply.versions[0].version;
        d->promise = take->t.promise;
        d->since = take->since;
        d->first = take->first;
    }
    d->end = MAX(d->end, take->end);
    writeback_learn_time(wb, take->t.reply.time);
    if (d->state == DELEGATION_CLOSING)
        return;
    if (!cache_lease_holds(wb->o.cache, d->since, d->promise, 0)) { /* a recall may be missed */
        d->no_take_until_ns = clock_mono_ns() + NO_TAKE_NS;
        delegation_stop(wb, d);
        return;
    }
    d->state = DELEGATION_DIRTY;
    d->used_ns = clock_mono_ns();
    add_inodes(wb, d, take);
}

/* The cluster does not say why. Inodes that were taken ahead are suspected first. */
static void refused(struct writeback *wb, struct write_delegation *d, const struct take *take)
{
    uint64_t now_ns = clock_mono_ns();
    wb->stats.refused_takes++;
    if (take->has_ahead) {
        d->no_ahead_until_ns = now_ns + wb->tuning.contended_ns;
        return;
    }
    for (guint i = 0; i < take->inodes->len; i++)
        policy_note_contention(wb, g_array_index(take->inodes, struct wanted_inode, i).ino);
    if (take->inodes->len == 0)
        d->no_take_until_ns = now_ns + NO_TAKE_NS;
}

static void send_take(struct writeback *wb, struct write_delegation *d, struct take *take)
{
    build(wb, d, take);
    wb->stats.takes++;
    int rc = worker_request(wb, d, &take->t);
    if (rc == 0 && take->t.reply.n_versions == 1) {
        granted(wb, d, take);
    } else if (rc == -ERR_FAILED && take->t.reply.failed == take->t.m.n_compares) {
        refused(wb, d, take);
    } else { /* the epoch or the session is gone */
        if (d->epoch == 0 && rc != -ERR_NO_SESSION)
            d->no_take_until_ns = clock_mono_ns() + NO_TAKE_NS;
        delegation_stop(wb, d);
    }
}

void take_run(struct writeback *wb, struct write_delegation *d)
{
    uint16_t shard = d->shard;
    bool leased = d->epoch != 0;
    if (!leased) {
        pthread_mutex_unlock(&wb->lock);
        leased = await_lease(wb, shard);
        pthread_mutex_lock(&wb->lock);
    }
    if (!leased)
        d->no_take_until_ns = clock_mono_ns() + NO_TAKE_NS;
    g_autoptr(GArray) wanted = TAKE(d->wanted);
    if (!leased || !wanted)
        return;
    struct take take = {.inodes = g_array_new(FALSE, FALSE, sizeof(struct wanted_inode))};
    if (claim_inodes(d, wanted, false, &take)) {
        (void)claim_inodes(d, wanted, true, &take);
        if (take.inodes->len || d->state != DELEGATION_DIRTY)
            send_take(wb, d, &take);
    } else {
        delegation_stop(wb, d);
    }
    g_array_free(take.inodes, TRUE);
    txn_finish(&take.t);
}
