/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Keeps a node that a mount has left from storing old changes over newer ones.
 *
 * A mount binds to this node's session before it sends changes. They are executed and buffered under
 * that session, or not at all. The mount's next node can therefore tell when they are settled: this
 * node says so, or the session has ended in all groups.
 *
 * A node may forget a mount at any time. A change names the epoch of a GUEST_BIND that was answered,
 * and no request is executed twice, so nothing that arrives late can revive its binding.
 */
#include "fs/data/data.h"
#include "fs/guest/impl.h"

int op_bind(struct op *r)
{
    struct guest *g = r->guest;
    struct rng fresh; /* file handles reveal the state of the shared one */

    if (r->in.bind.epoch == 0)
        return -EINVAL;
    rng_seed_os(&fresh);
    const struct guest_binding binding = {.session = volume_live_session(r->volume),
                                          .ticket = rng_next(&fresh) | 1};
    pthread_mutex_lock(&g->all->lock);
    g->epoch = r->in.bind.epoch;
    g->binding = binding;
    pthread_mutex_unlock(&g->all->lock);
    op_answer(r, &binding, sizeof(binding));
    return 0;
}

/* After it has found that the session has ended. The error of a change to a file's contents or
 * attributes may be the only report of lost data or locks. */
static bool may_resend(const struct op *r)
{
    return !(r->kind->flags & OP_HANDLE) && r->head.opcode != FUSE_SETATTR;
}

int binding_run(struct op *r)
{
    const uint16_t epoch = guest_epoch(&r->head);
    struct guest *g = r->guest;

    if (epoch == 0)
        return r->kind->run(r);
    struct session_pin pin = {.session = volume_live_session(r->volume)};
    pthread_mutex_lock(&g->all->lock);
    if (!g->ended && g->epoch == epoch && g->binding.session == pin.session)
        r->ticket = g->binding.ticket;
    pthread_mutex_unlock(&g->all->lock);
    if (!r->ticket)
        return -GUEST_UNBOUND;
    pin.writer = r->ticket;
    (void)volume_thread_pin(&pin);
    int rc = r->kind->run(r);
    if (rc == -EIO && !pin.wrote && volume_pin_has_expired(r->volume) && may_resend(r))
        rc = -GUEST_UNBOUND;
    (void)volume_thread_pin(NULL);
    return rc;
}

/* --- settling --- */

/* Invalidates a binding. It may stay valid only for the mount that asks, because that mount's
 * generation fences its abandoned changes. */
static void retire(const struct op *r)
{
    const struct guest_settle_in *in = &r->in.settle;
    struct guests *all = r->guest->all;

    pthread_mutex_lock(&all->lock);
    for (guint i = 0; i < all->mounts->len; i++) {
        struct guest *g = all->mounts->pdata[i];
        if (g->binding.ticket == in->binding.ticket && (in->retire || g != r->guest))
            g->epoch = 0;
    }
    pthread_mutex_unlock(&all->lock);
}

static bool has_running_change(struct guests *all, uint64_t ticket)
{
    bool has = false;

    pthread_mutex_lock(&all->lock);
    for (guint i = 0; i < all->running->len && !has; i++)
        has = ((const struct op *)all->running->pdata[i])->ticket == ticket;
    pthread_mutex_unlock(&all->lock);
    return has;
}

static int settle_own_session(struct op *r)
{
    const struct guest_binding *b = &r->in.settle.binding;

    retire(r);
    if (has_running_change(r->guest->all, b->ticket))
        return -EAGAIN;
    int rc = data_settle(r->volume, b->ticket, r->in.settle.retire);
    /* If the session has just ended, some groups may still accept its writes. */
    if (rc == 0 && (volume_is_in_doubt(r->volume) || volume_live_session(r->volume) != b->session))
        rc = -EAGAIN;
    return rc;
}

int op_settle(struct op *r)
{
    const uint64_t session = r->in.settle.binding.session;
    g_autoptr(GHashTable) live = NULL; /* has a session until all groups refuse it */

    if (session == volume_live_session(r->volume))
        return settle_own_session(r);
    if (live_sessions(r->volume, &live) < 0)
        return -EAGAIN;
    return g_hash_table_contains(live, &session) ? -EREMOTE : 0;
}
