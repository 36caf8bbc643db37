/* SPDX-License-Identifier: Apache-2.0 */
/*
 * What must hold in runs with write-back mounts. A history shows a broken rule only with luck, so the
 * mounts' beliefs are also compared with the groups' state, as far as any replica has applied it:
 *
 *   - no other session holds a delegated inode, or has locked it;
 *   - a delegation that its holder relies on exists, and is dirty if the holder may log under it;
 *   - what is logged is covered by that delegation, and no other mount may read it from its cache;
 *   - only its own long trouble, or an administrator, ends a mount's session;
 *   - only a holder that may have a log makes others wait for long;
 *   - the groups report each session that has lost operations, and none that was unmounted.
 */
#include "cluster/kv/delegations.h"
#include "cluster/node/replica/group.h"
#include "tests/sim/mount.h"

/* Half of the 30 s after which sessions end: clocks are up to 30% off, and a cluster needs time to
 * recover. */
#define LONG_TIME (MS(SESSION_TIMEOUT_MS) / 2)

static bool contains(const GArray *sessions, uint64_t session)
{
    for (guint i = 0; i < sessions->len; i++)
        if (g_array_index(sessions, uint64_t, i) == session)
            return true;
    return false;
}

/* --- the groups' delegations ------------------------------------------------------------------ */

static const struct seen_delegation *find(const struct seen_delegations *seen, unsigned shard,
                                          uint64_t session, uint64_t epoch)
{
    for (unsigned i = 0; i < seen->n; i++)
        if (seen->all[i].shard == shard && seen->all[i].session == session &&
            seen->all[i].epoch == epoch)
            return &seen->all[i];
    return NULL;
}

static const struct seen_delegation *delegation_of(const struct sim_mount *m, unsigned shard)
{
    const struct hold *h = &m->holds[shard];
    return find(&m->all->seen[h->promise.gid], mounts_shard(shard), m->session, h->epoch);
}

static bool covers(const struct sim_mounts *all, const struct seen_delegation *d, unsigned inode)
{
    const struct sim_inode *i = &all->inodes[inode];
    return d->shard == mounts_shard(i->shard) &&
           (d->inodes & INODE_BIT(inode) || (i->id >= d->first && i->id < d->end));
}

/* A node that is stopped inside its own code may have answered with a state that was not seen yet. */
static bool states_are_seen(const struct sim *s)
{
    for (unsigned i = 0; i < s->n; i++)
        if (s->nodes[i].stopped)
            return false;
    return true;
}

void check_mounts_holds(const struct sim_mount *m)
{
    struct sim *s = m->caller.sim;
    for (unsigned shard = 0; shard < MOUNT_SHARDS; shard++) {
        const struct hold *h = &m->holds[shard];
        if (m->caller.dead || h->closing || !mount_has_lease(m, h->promise) || !states_are_seen(s))
            continue;
        CHECK(s, delegation_of(m, shard),
              "%s has a lease and no recall, but its delegation of shard %u is gone",
              m->caller.name, mounts_shard(shard));
    }
}

static bool is_returned(const struct sim_mounts *all, const struct seen_delegation *d)
{
    for (guint i = 0; i < all->mounts->len; i++) {
        const struct sim_mount *m = g_ptr_array_index(all->mounts, i);
        for (unsigned shard = 0; m->session == d->session && shard < MOUNT_SHARDS; shard++)
            if (mounts_shard(shard) == d->shard && m->holds[shard].closing)
                return true;
    }
    return false;
}

static struct seen_delegation summarize(const struct sim_mounts *all, const struct kv_delegation *d)
{
    struct seen_delegation seen = {d->shard,       d->client,    d->epoch, d->dirty,
                                   d->claim.first, d->claim.end, 0};
    for (unsigned inode = 0; inode < all->n_inodes; inode++)
        for (size_t i = 0; i < d->claim.n_ids; i++)
            if (d->claim.ids[i] == all->inodes[inode].id)
                seen.inodes |= INODE_BIT(inode);
    return seen;
}

/* 0: no transaction has locked the inode. */
static uint64_t locker_of(const struct sim_mounts *all, const struct kv *kv, unsigned inode)
{
    struct arena CLEANUP(arena_finish) a = {0};
    struct kv_write write = {.op = KV_PUT, .key = mounts_key(all, inode, &a)};
    const struct msg_txn t = {.n_writes = 1, .writes = &write};
    struct txid by;
    struct bytes key;
    unsigned n;
    if (!kv_conflict(kv, &t, &by, &key))
        return 0;
    const struct txn_record *const *records = kv_records(kv, &n);
    for (unsigned i = 0; i < n; i++)
        if (txid_order(&records[i]->id, &by) == 0)
            return records[i]->client;
    return 0;
}

static void check_exclusive(const struct sim_mounts *all, const struct seen_delegations *seen,
                            const struct kv *kv)
{
    for (unsigned inode = 0; inode < all->n_inodes; inode++) {
        uint64_t user = kv_prepared(kv) > 0 ? locker_of(all, kv, inode) : 0;
        for (unsigned i = 0; i < seen->n; i++) {
            if (!covers(all, &seen->all[i], inode))
                continue;
            CHECK(all->sim, user == 0 || user == seen->all[i].session,
                  "inode %u is delegated, but another session holds it or has locked it", inode);
            user = seen->all[i].session;
        }
    }
}

static void take_state(struct sim_mounts *all, uint32_t gid, const struct kv *kv)
{
    struct sim *s = all->sim;
    const struct kv_delegations *table = kv_delegations(kv);
    struct seen_delegations *seen = &all->seen[gid];
    for (unsigned i = 0; i < seen->n; i++) {
        const struct seen_delegation *d = &seen->all[i];
        s->counters.revoked_clean +=
            !d->dirty && !kv_delegation_find(table, d->shard, d->session) && !is_returned(all, d);
    }
    seen->n = kv_delegations_count(table);
    ASSERT(seen->n <= ARRAY_LEN(seen->all));
    for (unsigned i = 0; i < seen->n; i++) {
        const struct kv_delegation *d = kv_delegation_at(table, i);
        unsigned state = kv_shard(kv, d->shard)->state;
        CHECK(s, state == SHARD_OWNED || state == SHARD_MOVING,
              "group %u has a delegation of shard %u, which it has closed or given away", gid,
              d->shard);
        seen->all[i] = summarize(all, d);
    }
    check_exclusive(all, seen, kv);
    for (guint i = 0; i < table->losses.all->len; i++) {
        uint64_t session = g_array_index(table->losses.all, struct session_event, i).client;
        if (contains(all->reported, session))
            continue;
        g_array_append_val(all->reported, session);
        s->counters.revoked_dirty++;
    }
}

void check_mounts_group(struct sim_node *sn, uint32_t gid)
{
    struct sim_mounts *all = sn->sim->mounts;
    const struct kv *kv = all ? node_group(sn->node, gid)->kv : NULL;
    uint64_t applied, term, time;
    if (!kv)
        return;
    kv_applied(kv, &applied, &term, &time);
    if (applied <= all->seen[gid].applied)
        return;
    all->seen[gid].applied = applied;
    take_state(all, gid, kv);
    for (guint i = 0; i < all->mounts->len; i++)
        check_mounts_holds(g_ptr_array_index(all->mounts, i));
}

bool check_mounts_no_delegations(const struct sim_mounts *all)
{
    for (uint32_t gid = 0; gid < SIM_GROUPS; gid++)
        if (all->seen[gid].n > 0)
            return false;
    return true;
}

void check_mounts_logged(const struct sim_mount *m, unsigned inode)
{
    struct sim *s = m->caller.sim;
    const struct seen_delegation *d = delegation_of(m, m->all->inodes[inode].shard);
    if (!states_are_seen(s))
        return;
    CHECK(s, d && covers(m->all, d, inode),
          "%s logs a change of inode %u, which is not delegated to it", m->caller.name, inode);
    CHECK(s, d->dirty, "%s logs a change of inode %u under a clean delegation", m->caller.name,
          inode);
    for (guint k = 0; k < m->all->mounts->len; k++) {
        const struct sim_mount *other = g_ptr_array_index(m->all->mounts, k);
        CHECK(s, other == m || other->caller.dead || !mount_is_sure(other, inode),
              "%s logs a change of inode %u, which %s has cached", m->caller.name, inode,
              other->caller.name);
    }
}

/* --- sessions and waits ----------------------------------------------------------------------- */

void check_mounts_session_ended(const struct sim_mount *m)
{
    struct sim_mounts *all = m->all;
    struct sim *s = all->sim;
    if (contains(all->evicted, m->session))
        return;
    s->counters.stuck_holders_ended += s->now < m->stuck_until;
    CHECK(s, m == all->victim, "%s has lost its session, although it ran and reached all nodes",
          m->caller.name);
}

static bool cluster_is_troubled(struct sim *s)
{
    for (unsigned i = 0; i < s->n; i++)
        if (s->nodes[i].paused || s->nodes[i].stopped ||
            (s->nodes[i].up_wanted && !s->nodes[i].node))
            return true;
    for (uint32_t gid = 0; gid <= s->profile.groups; gid++)
        if (!check_owner_state(s, gid))
            return true;
    return !s->quiet;
}

/* With a victim that may block, the bound is that of the whole run (run.c). */
void check_mounts_waits(struct sim_mounts *all)
{
    struct sim *s = all->sim;
    if (cluster_is_troubled(s))
        all->trouble_until = MAX(all->trouble_until, s->now);
    for (guint i = 0; i < all->mounts->len && !all->victim_may_block; i++) {
        const struct sim_mount *m = g_ptr_array_index(all->mounts, i);
        for (unsigned k = 0; k < m->n_threads && !m->caller.dead && m != all->victim; k++) {
            const struct mount_thread *t = &m->threads[k];
            if (t->step == STEP_END || s->now < MAX(t->since, all->trouble_until) + LONG_TIME)
                continue;
            mounts_say_busy(s);
            sim_fail(s,
                     "%s waits since %.3f s, in step %d, although all trouble was over at %.3f s",
                     m->caller.name, (double)t->since / 1e9, (int)t->step,
                     (double)all->trouble_until / 1e9);
        }
    }
}

/* --- at the end ------------------------------------------------------------------------------- */

static struct bytes final_value(struct sim *s, unsigned inode, struct arena *a)
{
    struct kv_read read = {.op = KV_GET, .key = mounts_key(s->mounts, inode, a)};
    const struct msg_txn t = {.n_reads = 1, .reads = &read};
    struct msg_txn_reply reply;
    int err = kv_read(check_owner_state(s, check_owner_of(s, get_be16(read.key.p))), &t, a, &reply);
    CHECK(s, err == 0, "inode %u cannot be read: %s", inode, err_text(err));
    return reply.reads[0].value;
}

void check_mounts_end(struct sim *s)
{
    struct sim_mounts *all = s->mounts;
    struct arena CLEANUP(arena_finish) a = {0};
    struct bytes final[MOUNT_INODES] = {{0}};
    if (!all)
        return;
    for (unsigned inode = 0; inode < all->n_inodes; inode++)
        final[inode] = final_value(s, inode, &a);
    struct mount_fate *fates = arena_array(&a, all->mounts->len, sizeof(*fates));
    for (guint i = 0; i < all->mounts->len; i++)
        fates[i] = ((struct sim_mount *)g_ptr_array_index(all->mounts, i))->fate;
    mount_history_check(&all->history, final, fates);
    check_snapshots_of_mounts(s, final);
    for (guint i = 0; i < all->mounts->len; i++)
        CHECK(s, fates[i].lost_session == 0 || contains(all->reported, fates[i].lost_session),
              "mount %u has lost operations, and no group reports it", i);
    for (guint i = 0; i < all->closed->len; i++)
        CHECK(s, !contains(all->reported, g_array_index(all->closed, uint64_t, i)),
              "a loss is reported of a session that ended with an unmount");
    const struct session_events *timed_out = kv_timed_out(check_owner_state(s, 0));
    for (guint i = 0; i < all->evicted->len; i++)
        CHECK(s, !session_events_find(timed_out, g_array_index(all->evicted, uint64_t, i)),
              "a session that was evicted counts as timed out");
    const struct session_events *records = kv_evicted(check_owner_state(s, 0));
    for (guint i = 0; i < all->fenced->len; i++)
        CHECK(s, session_events_find(records, g_array_index(all->fenced, uint64_t, i)),
              "the record of an eviction is lost");
    for (guint i = 0; i < records->all->len; i++)
        CHECK(s,
              contains(all->evicted, g_array_index(records->all, struct session_event, i).client),
              "an eviction is recorded that nobody has asked for");
}
