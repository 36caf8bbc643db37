/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A claim changes the session and the owner of some locks by one compare-and-set of the row, so they are never free.
 * The old volume works without a notice: its unlocks name the old session and owners, and find nothing.
 */
#include "fs/lock/lock_claim.h"

#include "cluster/base/clock.h"
#include "fs/lock/lock_delegation.h"
#include "fs/lock/lockers.h"

#define RECALL_POLL_MS 500
#define RETURN_MS      1000

/* --- the old volume --- */

void locks_prepare_handover(struct volume *v, fs_ino ino)
{
    struct vnode *vn CLEANUP(vnode_put) = vnode_get(v, ino);
    const unsigned patience = volume_thread_patience(RETURN_MS);

    (void)!lock_delegation_return(vn);
    (void)volume_thread_patience(patience);
}

/* The claim has written the row, so no abandoned request of the owner can pass its compare any more. */
void locks_disown_owner(struct volume *v, fs_ino ino, const struct range *owner)
{
    struct vnode *vn CLEANUP(vnode_put) = vnode_get(v, ino);
    uint64_t mark;

    if (!unlock_begins(vn, owner, &mark))
        return;
    unlock_ended(vn, owner);
    forget_locker(vn, owner, mark);
}

/* --- the next volume --- */

struct claimant {
    const struct lock_claim *claim;
    struct vnode *vn;
    uint64_t session;
    GHashTable *owners[2]; /* by `flock`: old name -> struct moving_owner */
    struct locks row;
};

static struct range new_owner(const struct claimant *c, const struct moving_owner *o)
{
    return (struct range){.session = c->session, .owner = o->new_name, .flock = o->flock};
}

/* Returns whether r has an old name, which it replaces. */
static bool rename_range(const struct claimant *c, struct range *r)
{
    const struct moving_owner *o = g_hash_table_lookup(c->owners[r->flock], &r->owner);

    if (!o)
        return false;
    r->session = c->session;
    r->owner = o->new_name;
    return true;
}

static int index_owners(struct claimant *c)
{
    const struct lock_claim *claim = c->claim;
    g_autoptr(GHashTable) names = g_hash_table_new(g_int64_hash, g_int64_equal);

    for (size_t i = 0; i < claim->n_owners; i++) {
        struct moving_owner *o = (struct moving_owner *)&claim->owners[i];
        if (!g_hash_table_add(names, &o->old_name) || !g_hash_table_add(names, &o->new_name))
            return -EINVAL;
        g_hash_table_insert(c->owners[o->flock], &o->old_name, o);
    }
    return 0;
}

/* A lock stands as a whole in the row, because those of one owner and type merge. But an aborted request may have
 * turned a part of a read lock into a write lock. */
static bool is_covered(const GArray *list, struct range want)
{
    for (bool advanced = true; advanced;) {
        advanced = false;
        for (guint i = 0; i < list->len; i++) {
            const struct range *r = &g_array_index(list, struct range, i);
            if (r->owner != want.owner || r->session != want.session || r->flock != want.flock ||
                r->write < want.write || r->start > want.start || r->end < want.start)
                continue;
            if (r->end >= want.end)
                return true;
            want.start = r->end + 1;
            advanced = true;
        }
    }
    return false;
}

static bool covers_held(const struct claimant *c)
{
    for (size_t i = 0; i < c->claim->n_held; i++) {
        struct range want = c->claim->held[i];
        if (!rename_range(c, &want) || !is_covered(c->row.list, want))
            return false;
    }
    return true;
}

/* The row's own list is out of date while it is delegated. 1: look again; -ENOLCK: the real one has ended with its session. */
static int recall(struct claimant *c)
{
    struct vnode *vn = c->vn;
    int rc = ranges_ask(c->row.list)
                 ? locks_write(vn->v, vn->ino, &c->row, c->session, NULL)
                 : locks_await_change(vn->v, vn->ino, c->row.version, RECALL_POLL_MS);
    g_autoptr(GHashTable) live = NULL;

    if (rc)
        return rc;
    return live_sessions(vn->v, &live) == 0 && !g_hash_table_contains(live, &c->claim->session)
               ? -ENOLCK
               : 1;
}

/* 0; 1: look again. */
static int claim_once(struct claimant *c)
{
    struct vnode *vn = c->vn;
    GArray *list = c->row.list;
    int rc = lock_delegation_return(vn);

    if (rc == 0)
        rc = locks_read_in_turn(vn->v, vn->ino, &c->row);
    if (rc)
        return rc;
    if (lock_delegation_is_here(vn, &c->row, c->session))
        return 1;
    /* A delegation is taken only where no other session has a lock. */
    if (ranges_are_delegated(list))
        return ranges_only_of(list, c->claim->session) ? recall(c) : c->claim->n_held ? -ENOLCK : 0;
    for (guint i = 0; i < list->len; i++) {
        struct range *r = &g_array_index(list, struct range, i);
        if (r->session == c->claim->session)
            (void)rename_range(c, r);
    }
    return covers_held(c) ? locks_grant(vn->v, vn->ino, &c->row, c->session) : -ENOLCK;
}

/* The owners count as lockers before the write, so that their unlocks go to the row whatever becomes of it. Such an
 * unlock also makes an abandoned claim fail its compare. */
static int claim_as_lockers(struct claimant *c)
{
    const struct lock_claim *claim = c->claim;
    int rc = __atomic_load_n(&c->vn->lost, __ATOMIC_RELAXED) ? -EIO : 0;
    unsigned tries = 0;

    for (size_t i = 0; i < claim->n_owners && rc == 0; i++) {
        const struct range owner = new_owner(c, &claim->owners[i]);
        uint64_t mark;
        bool held;
        rc = lock_begins(c->vn, &owner, &held, &mark);
    }
    if (rc)
        return rc;
    do
        rc = claim_once(c);
    while (rc > 0 &&
           (rc = clock_mono_ns() < claim->until_ns ? volume_backoff(tries++) : -ETIMEDOUT) == 0);
    turn_give_up();
    for (size_t i = 0; i < claim->n_owners && rc == 0; i++) {
        const struct range owner = new_owner(c, &claim->owners[i]);
        if (ranges_have_owner(c->row.list, &owner))
            rc = lock_ended(c->vn, &owner, 0);
    }
    return rc;
}

int locks_claim(struct volume *v, const struct lock_claim *claim)
{
    struct vnode *vn CLEANUP(vnode_put) = vnode_get(v, claim->ino);
    g_autoptr(GHashTable) fcntls = g_hash_table_new(g_int64_hash, g_int64_equal);
    g_autoptr(GHashTable) flocks = g_hash_table_new(g_int64_hash, g_int64_equal);
    g_autoptr(GArray) list = g_array_new(FALSE, FALSE, sizeof(struct range));
    struct claimant c = {claim, vn, volume_live_session(v), {fcntls, flocks}, {.list = list}};

    return index_owners(&c) ?: claim_as_lockers(&c);
}
