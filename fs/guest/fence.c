/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Orders the requests of a mount across a restart of its serving process.
 *
 * The new process fails or repeats what its predecessor left unanswered, while this node may still
 * have those requests: in a socket, in a queue or running. A late WRITE would overwrite newer data,
 * and a late unlock would release a newer lock. So those that have not started are refused, and new
 * requests wait for the others. Cancelling them would not do: a cancelled change may still happen.
 */
#include <poll.h>
#include "cluster/base/thread.h"
#include "fs/guest/impl.h"

#define CANCEL_POLL_MS 50

static bool waits_for_lock(const struct op *r)
{
    return r->head.opcode == FUSE_SETLKW && r->in.lk.lk.type != F_UNLCK;
}

/* Reads are not waited for: one that needs an unavailable group would block the whole mount. */
static bool has_effect(const struct op *r)
{
    switch (r->head.opcode) {
    case FUSE_OPEN:
        return r->in.open.flags & O_TRUNC;
    case FUSE_RELEASE:
    case FUSE_SETLK:
    case FUSE_SETLKW:
        return true;
    default:
        return r->kind && (r->kind->flags & (OP_CHANGES | OP_FLUSHES));
    }
}

/* A GETATTR of the root is the mount's health check: it would leave a node that does not reply. */
static bool may_overtake(const struct op *r)
{
    return (r->kind->flags & OP_SILENT) || r->head.opcode == FUSE_DESTROY ||
           (r->head.opcode == FUSE_GETATTR && r->head.nodeid == FUSE_ROOT_ID);
}

static bool is_cancelled(const struct op *r)
{
    struct pollfd p = {.fd = r->cancel.fd, .events = POLLIN};

    return r->cancels && poll(&p, 1, 0) > 0;
}

/* With the lock held, as the next two. */
static bool is_stale(const struct op *r)
{
    return (int16_t)(guest_generation(&r->head) - r->guest->generation) < 0;
}

static bool has_stale_change(const struct guest *g)
{
    for (guint i = 0; i < g->all->running->len; i++) {
        const struct op *r = g->all->running->pdata[i];
        if (r->guest == g && is_stale(r) && has_effect(r))
            return true;
    }
    return false;
}

/* A wait for a lock might never end, and the new process repeats it. */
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
    while (rc == 0 && !is_stale(r) && !may_overtake(r) && has_stale_change(g)) {
        g->all->fenced++;
        cond_wait_until(&g->all->op_ended, &g->all->lock, clock_deadline(CANCEL_POLL_MS));
        g->all->fenced--;
        if (is_cancelled(r))
            rc = -EINTR;
    }
    /* The node ends a revoked mount with a DESTROY of its own, which has no generation. */
    if (is_stale(r) && r->head.opcode != FUSE_DESTROY)
        rc = -ESTALE;
    pthread_mutex_unlock(&g->all->lock);
    return rc;
}
