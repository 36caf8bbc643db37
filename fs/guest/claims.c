/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A reader-writer lock for each file of a mount, whose waits can be cancelled. With it, links.c can
 * tell the mount's own changes from those of others. A request has at most one claim, and gives it
 * up before it waits for another, so there is no deadlock.
 */
#include "fs/guest/impl.h"

/* With the lock held, as the next two. */
static bool is_claimed(const struct op *r, fs_ino ino, bool exclusive)
{
    const GPtrArray *running = r->guest->all->running;

    for (guint i = 0; r->guest->exclusive_claims > 0 && i < running->len; i++) {
        const struct op *other = running->pdata[i];
        if (other->guest == r->guest && other->claim.ino == ino &&
            other->claim.exclusive == exclusive)
            return true;
    }
    return false;
}

static int await_release(struct op *r, fs_ino ino, bool exclusive)
{
    int rc = 0;

    while (rc == 0 && is_claimed(r, ino, exclusive))
        rc = op_await_others(r);
    return rc;
}

static void set_claim(struct op *r, struct claim claim)
{
    struct guest *g = r->guest;

    if (r->claim.ino && g->exclusive_claims > 0)
        pthread_cond_broadcast(&g->all->op_ended);
    g->exclusive_claims += claim.exclusive;
    g->exclusive_claims -= r->claim.exclusive;
    r->claim = claim;
}

int claim_take(struct op *r, struct claim claim)
{
    pthread_mutex_lock(&r->guest->all->lock);
    set_claim(r, NO_CLAIM);
    int rc = await_release(r, claim.ino, true);
    if (rc == 0)
        set_claim(r, claim); /* first, so that a stream of shared claims cannot starve it */
    if (rc == 0 && claim.exclusive)
        rc = await_release(r, claim.ino, false);
    if (rc)
        set_claim(r, NO_CLAIM);
    pthread_mutex_unlock(&r->guest->all->lock);
    return rc;
}

void claim_lower(struct op *r, struct claim to)
{
    if (!r->claim.ino)
        return;
    pthread_mutex_lock(&r->guest->all->lock);
    set_claim(r, to);
    pthread_mutex_unlock(&r->guest->all->lock);
}
