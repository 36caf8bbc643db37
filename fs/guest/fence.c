/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Keeps a request that a mount has abandoned from taking effect after a newer one.
 *
 * A mount fails or repeats a request when its connection breaks, its caller is killed or its
 * serving process restarts. This node may still have that request: in a socket, in a queue or
 * running. A late WRITE would overwrite newer data, and a late unlock would release a newer lock.
 * So the mount raises its generation. Older requests that have not started are refused, and newer
 * ones wait for the others. Cancelling them would not do: a cancelled change may still happen.
 *
 * The node cannot tell which of the older requests were abandoned. The mount resends the rest.
 */
#include "fs/guest/impl.h"

static bool waits_for_lock(const struct op *r)
{
    return r->head.opcode == FUSE_SETLKW && r->in.lk.lk.type != F_UNLCK;
}

/* Reads are not waited for: one that needs an unavailable group would block the whole mount. */
static bool has_effect(const struct op *r)
{
    return r->kind && guest_has_effect(r->head.opcode, &r->in);
}

/* A FORGET is valid in any order, and is not resent. The node ends a revoked mount with a DESTROY
 * of its own, which has no generation. */
static bool may_be_late(const struct op *r)
{
    return r->head.opcode == FUSE_FORGET || r->head.opcode == FUSE_BATCH_FORGET ||
           r->head.opcode == FUSE_DESTROY;
}

/* A GETATTR of the root is the mount's health check: it would leave a node that does not reply. */
static bool may_overtake(const struct op *r)
{
    return (r->kind->flags & OP_SILENT) || r->head.opcode == FUSE_DESTROY ||
           r->head.opcode == GUEST_PROGRESS || guest_checks_root(&r->head);
}

/* A FLUSH or FSYNC concerns one file, and cannot be cancelled while its group is unavailable. */
static bool must_precede(const struct op *old, const struct op *r)
{
    const bool flushes_all = r->head.opcode == GUEST_LEAVE || r->head.opcode == GUEST_PARK;

    return has_effect(old) &&
           (!(old->kind->flags & OP_FLUSHES) || old->head.nodeid == r->head.nodeid || flushes_all);
}

/* With the lock held, as the next two. */
static bool is_stale(const struct op *r)
{
    return (int16_t)(guest_generation(&r->head) - r->guest->generation) < 0;
}

static bool follows_stale_change(const struct op *r)
{
    const GPtrArray *running = r->guest->all->running;

    for (guint i = 0; i < running->len; i++) {
        const struct op *old = running->pdata[i];
        if (old->guest == r->guest && is_stale(old) && must_precede(old, r))
            return true;
    }
    return false;
}

/* A wait for a lock might never end, and the mount can repeat it. */
static void advance(struct guest *g, uint16_t generation)
{
    g->generation = generation;
    g->has_generation = true;
    for (guint i = 0; i < g->all->running->len; i++) {
        struct op *r = g->all->running->pdata[i];
        if (r->guest == g && is_stale(r) && waits_for_lock(r) && r->cancels)
            client_cancel_fire(&r->cancel);
    }
}

int fence_pass(struct op *r)
{
    const uint16_t generation = guest_generation(&r->head);
    struct guest *g = r->guest;
    int rc = 0;

    pthread_mutex_lock(&g->all->lock);
    if (!g->has_generation || (generation != g->generation && !is_stale(r)))
        advance(g, generation);
    while (rc == 0 && !is_stale(r) && !may_overtake(r) && follows_stale_change(r))
        rc = op_await_others(r);
    if (is_stale(r) && !may_be_late(r))
        rc = -GUEST_FENCED;
    pthread_mutex_unlock(&g->all->lock);
    return rc;
}

bool fence_has_cancelled(const struct op *r)
{
    pthread_mutex_lock(&r->guest->all->lock);
    const bool cancelled = is_stale(r) && waits_for_lock(r);
    pthread_mutex_unlock(&r->guest->all->lock);
    return cancelled;
}
