/* SPDX-License-Identifier: Apache-2.0 */
/* The table of this mount's delegations, and what a recall does to it. Workers send the requests. */
#include "fs/writeback/writeback_impl.h"

#include "cluster/base/proto/delegation.h"

struct delegated_inode *delegation_find_inode(const struct write_delegation *d, fs_ino ino)
{
    return d->inodes ? g_hash_table_lookup(d->inodes, &ino) : NULL;
}

bool delegation_covers(const struct write_delegation *d, fs_ino ino)
{
    return delegation_is_open(d) &&
           ((ino >= d->first && ino < d->end) || delegation_find_inode(d, ino));
}

bool delegation_has_lease(struct writeback *wb, const struct write_delegation *d)
{
    return cache_lease_holds(wb->o.cache, d->since, d->promise, clock_boot_ns());
}

struct delegated_inode *delegation_add_inode(struct writeback *wb, struct write_delegation *d,
                                             fs_ino ino)
{
    struct delegated_inode *n = delegation_find_inode(d, ino);
    if (n)
        return n;
    if (!d->inodes)
        d->inodes = g_hash_table_new_full(ino_hash, g_int64_equal, g_free, NULL);
    n = g_new0(struct delegated_inode, 1);
    n->ino = ino;
    g_hash_table_add(d->inodes, n);
    wb->n_delegated_inodes++;
    return n;
}

void delegation_note_xattrs(struct writeback *wb, const struct footprint *f)
{
    for (unsigned i = 0; i < f->n; i++) {
        if (!(f->inodes[i].uses & USE_SETS_XATTR))
            continue;
        struct delegated_inode *n =
            delegation_find_inode(delegation_of(wb, f->inodes[i].ino), f->inodes[i].ino);
        if (n)
            n->no_xattrs = false;
        wb->xattr_changes++;
    }
}

void delegation_want(struct writeback *wb, struct write_delegation *d, uint64_t session,
                     struct wanted_inode what)
{
    if (d->state == DELEGATION_NONE && !d->busy)
        d->session = session;
    if (d->session != session)
        delegation_stop(wb, d);
    bool covered = !what.ino || delegation_covers(d, what.ino);
    if (d->state == DELEGATION_CLOSING || wb->log.lost || (covered && d->state == DELEGATION_DIRTY))
        return;
    if (!d->wanted) {
        d->wanted = g_array_new(FALSE, FALSE, sizeof(struct wanted_inode));
        workers_wake(wb);
    }
    if (!covered)
        g_array_append_val(d->wanted, what);
}

bool delegation_is_pending(const struct write_delegation *d)
{
    return d->wanted || d->busy || d->state == DELEGATION_CLOSING;
}

static void drop_wanted(struct write_delegation *d)
{
    if (d->wanted)
        g_array_free(TAKE(d->wanted), TRUE);
}

void delegation_stop(struct writeback *wb, struct write_delegation *d)
{
    drop_wanted(d);
    if (d->state == DELEGATION_NONE && !d->busy)
        return;
    d->state = DELEGATION_CLOSING;
    log_hurry(wb, d->last_batch);
    workers_wake(wb);
}

void delegation_stop_all(struct writeback *wb)
{
    for (unsigned i = 0; i < wb->o.shards; i++)
        delegation_stop(wb, &wb->delegations[i]);
}

void delegation_reset(struct writeback *wb, struct write_delegation *d)
{
    drop_wanted(d);
    if (d->inodes) {
        wb->n_delegated_inodes -= g_hash_table_size(d->inodes);
        g_hash_table_destroy(d->inodes);
    }
    *d = (struct write_delegation){.shard = d->shard,
                                   .busy = d->busy,
                                   .no_take_until_ns = d->no_take_until_ns,
                                   .no_ahead_until_ns = d->no_ahead_until_ns,
                                   .ahead_hash = d->ahead_hash};
}

static void recall(struct writeback *wb, struct write_delegation *d, fs_ino ino)
{
    uint64_t now_ns = clock_mono_ns();
    if (d->state == DELEGATION_NONE && !d->busy)
        return;
    wb->stats.recalls += d->state != DELEGATION_CLOSING;
    if (ino == DELEGATION_NO_ID) { /* the shard moves, or space is short */
        d->no_take_until_ns = now_ns + NO_TAKE_NS;
    } else {
        policy_note_contention(wb, ino);
        d->no_ahead_until_ns = now_ns + wb->tuning.contended_ns;
    }
    delegation_stop(wb, d);
}

/* On a listening thread, before the cache is invalidated. A first TAKE that is in flight while its group is
 * forgotten is closed when it is answered. */
void delegation_on_recall(void *writeback, const struct change *change)
{
    struct writeback *wb = writeback;
    pthread_mutex_lock(&wb->lock);
    if (!change->whole_group && change->shard < wb->o.shards)
        recall(wb, &wb->delegations[change->shard], change->ino);
    for (unsigned i = 0; change->whole_group && i < wb->o.shards; i++)
        if (delegation_is_open(&wb->delegations[i]) &&
            wb->delegations[i].promise.gid == change->gid)
            delegation_stop(wb, &wb->delegations[i]);
    pthread_mutex_unlock(&wb->lock);
}
