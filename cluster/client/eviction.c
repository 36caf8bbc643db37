/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/client/eviction.h"

#include "cluster/base/level.h"
#include "cluster/client/impl.h"

/* A mount is resumed after other losses too, and that must work without the cluster. */
#define PRECAUTION_MS 2000

static bool may_be_evicted(const struct client *c)
{
    return c->options.is_change && client_level(c) >= LEVEL_11;
}

static int request(struct client *c, const struct msg_eviction *m, unsigned ms,
                   struct client_cancel *cancel)
{
    struct client_call *call CLEANUP(call_destroy) = call_create(c, MSG_status);

    call_is_small(call);
    FRAME(&call->frame, eviction, call->ticket.id, m);
    int r = call_run(c, call, deadline_in(ms), cancel);
    return r < 0 ? r : -(int)call_status(call);
}

int eviction_inherit(struct client *c, uint64_t session, uint64_t previous,
                     struct client_cancel *cancel, bool *ret_evicted)
{
    const struct msg_eviction m = {EVICTION_INHERIT, session, previous};
    const int r =
        previous && may_be_evicted(c) ? request(c, &m, UNASKED_MS, cancel) : -ERR_NOT_FOUND;

    if (r < 0 && r != -ERR_NOT_FOUND)
        return r;
    *ret_evicted = r == 0;
    return 0;
}

bool client_is_evicted(const struct client *c)
{
    return c->evicted;
}

int client_lift_eviction(struct client *c)
{
    const struct msg_eviction m = {.op = EVICTION_LIFT, .client = client_session(c)};

    if (!may_be_evicted(c) || client_reads_only(c))
        return 0;
    int r = request(c, &m, c->evicted ? UNASKED_MS : PRECAUTION_MS, NULL);
    if (r == -ERR_NO_SESSION) {
        session_lose(c, m.client);
        return r;
    }
    pthread_mutex_lock(&c->lock);
    if (r == 0 && c->session == m.client) /* a later session may have been evicted again */
        c->evicted = false;
    pthread_mutex_unlock(&c->lock);
    return c->evicted ? r : 0;
}
