/* SPDX-License-Identifier: Apache-2.0 */
/*
 * release.c - what nodes keep for retries, and need not any more.
 *
 * Each write says which answers were heard before it, so the results of a busy client go as they
 * come, shard by shard. Where it writes no more the last ones would stay as long as the session: up
 * to 64 KiB each. So a group is told, once, some seconds later.
 */
#include "cluster/client/impl.h"

#define RELEASE_MS 1000 /* for all groups; what was not reached is asked the next time */

/* The lock is held. */
static uint64_t oldest_unheard(const struct client *c)
{
    return c->outstanding->len ? g_array_index(c->outstanding, struct client_write, 0).seq
                               : c->next_seq;
}

/* All requests below have been answered, and before the last look they were given their numbers. */
static uint64_t look(struct client *c)
{
    pthread_mutex_lock(&c->lock);
    uint64_t quiet_below = MIN(c->looked_at, oldest_unheard(c));
    c->looked_at = c->next_seq;
    pthread_mutex_unlock(&c->lock);
    return quiet_below;
}

/* Of a quiet shard; false: there is none. The search goes on behind the one that was found last, in
 * a circle: should that be out of reach, the others have their turn all the same. */
static bool next_release(struct client *c, uint64_t quiet_below, struct msg_session_release *ret)
{
    bool found = false;

    pthread_mutex_lock(&c->lock);
    for (unsigned i = 0; i < SHARDS_MAX && !found && !c->session_lost; i++) {
        c->release_at = (c->release_at + 1) % SHARDS_MAX;
        found = c->kept[c->release_at] && c->kept[c->release_at] < quiet_below;
    }
    *ret = (struct msg_session_release){c->session, oldest_unheard(c), (uint16_t)c->release_at};
    pthread_mutex_unlock(&c->lock);
    return found;
}

/* The shard's last result was among them: it keeps none. The lock is held. */
static void forget(struct client *c, const struct msg_session_release *m, unsigned shard)
{
    if (c->session == m->client && shard < SHARDS_MAX && c->kept[shard] < m->acked_below)
        c->kept[shard] = 0;
}

/* The group has others of the client's shards, too, and names them. */
static int release(struct client *c, const struct msg_session_release *m, uint64_t deadline_ns)
{
    struct client_call *call CLEANUP(call_destroy) = call_create(c, MSG_session_released);
    struct arena a CLEANUP(arena_finish) = {0};
    struct msg_session_released reply;

    call_is_small(call);
    call->shard = m->shard;
    call_aim(c, call);
    FRAME(&call->frame, session_release, call->ticket.id, m);
    int r = call_run(c, call, deadline_ns, &c->keeper_cancel);
    if (r < 0)
        return r;
    if (call->reply_type != MSG_session_released ||
        dec_session_released(buf_bytes(call->reply), &a, &reply) < 0 || reply.status != 0)
        return -ERR_INVALID;
    pthread_mutex_lock(&c->lock);
    forget(c, m, m->shard);
    for (uint32_t i = 0; i < reply.n_shards; i++)
        forget(c, m, reply.shards[i].shard);
    pthread_mutex_unlock(&c->lock);
    return 0;
}

void release_quiet(struct client *c)
{
    uint64_t deadline_ns = deadline_in(RELEASE_MS), quiet_below = look(c);
    struct msg_session_release m;

    while (next_release(c, quiet_below, &m) && release(c, &m, deadline_ns) == 0)
        ;
}
