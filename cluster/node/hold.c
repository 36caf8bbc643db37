/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/node/hold.h"
#include "cluster/node/link/request.h"
#include "cluster/node/part.h"
#include "cluster/node/txn/coordinate.h"
#include "cluster/node/txn/lock_queue.h"

struct hold {
    struct hold_owner owner;
    raft_term term;         /* in which it began */
    uint64_t number;        /* no two of a term have the same */
    uint64_t until;         /* tick */
    raft_index quiet;       /* the last entry when all had ended; 0: not yet */
    struct request *waiter; /* until it is quiet; or NULL */
};

static struct raft_status status_of(const struct group *g)
{
    struct raft_status s;
    raft_get_status(g->raft, &s);
    return s;
}

static bool is_owner(const struct hold *h, struct hold_owner owner)
{
    return h && h->owner.purpose == owner.purpose && h->owner.name == owner.name;
}

static void hold_end(struct group *g)
{
    if (!g->hold)
        return;
    if (g->hold->waiter)
        request_fail(g->hold->waiter, -ERR_STALE, 0, NULL);
    g_free(TAKE(g->hold));
    lock_queue_hold(g->stages->lock_queue, false);
}

struct group *hold_led_group(struct conn *c, uint64_t id, uint32_t gid)
{
    struct group *g = group_asked(c, id, gid);
    if (!g)
        return NULL;
    if (group_is_leader(g) && status_of(g).leading && g->leading)
        return g;
    group_refuse(g, c, id);
    return NULL;
}

static bool displaces(struct hold_owner owner, const struct hold *h)
{
    return owner.purpose == HOLD_FOR_SNAPSHOT && h->owner.purpose == HOLD_FOR_SNAPSHOT &&
           owner.name > h->owner.name;
}

int hold_begin(struct group *g, struct hold_owner owner)
{
    raft_term term = status_of(g).term;
    /* A hold of another term is stale: this replica has lost the leadership since, and won it
     * again. */
    if (g->hold && (g->hold->term != term || displaces(owner, g->hold)))
        hold_end(g);
    if (g->hold)
        return is_owner(g->hold, owner) ? 0 : -ERR_BUSY;
    g->hold = g_new0(struct hold, 1);
    *g->hold = (struct hold){
        .owner = owner,
        .term = term,
        .number = ++g->last_hold,
        .until = g->node->now + TICKS(HOLD_MS),
    };
    lock_queue_hold(g->stages->lock_queue, true);
    return 0;
}

void hold_release(struct group *g, struct hold_owner owner)
{
    if (is_owner(g->hold, owner))
        hold_end(g);
}

static bool is_quiet(const struct group *g)
{
    return lock_queue_quiet(g->stages->lock_queue) && coordinator_quiet(g->coordinator);
}

/* Only this leader's entries follow, as long as the hold lasts. */
static void answer(struct group *g, uint64_t token, uint64_t id)
{
    struct hold *h = g->hold;
    if (h->quiet == 0 && is_quiet(g))
        h->quiet = status_of(g).last;
    const struct msg_moment_held reply = {h->term, h->number, .quiet = h->quiet > 0};
    CONN_ANSWER(g->node, token, moment_held, id, &reply);
}

void hold_answer(struct group *g, struct conn *c, uint64_t id)
{
    answer(g, c->token, id);
}

int hold_answer_when_quiet(struct group *g, struct conn *c, uint64_t id)
{
    struct request *r = request_create(g->node, c, id, 0, BYTES_NONE);
    if (!r)
        return -ERR_BUSY;
    request_destroy(g->hold->waiter); /* the same question, sent again */
    g->hold->waiter = r;
    return 0;
}

raft_index hold_quiet_since(struct group *g, struct hold_owner owner, raft_term term,
                            uint64_t number)
{
    const struct hold *h = g->hold;
    bool same =
        is_owner(h, owner) && h->number == number && h->term == term && term == status_of(g).term;
    return same ? h->quiet : 0;
}

/* --- the part --------------------------------------------------------------------------------- */

static bool hold_has_work(const struct group *g)
{
    return g->hold && g->hold->waiter && (g->hold->quiet > 0 || is_quiet(g));
}

static void hold_work(struct group *g)
{
    if (!hold_has_work(g))
        return;
    struct request *r = TAKE(g->hold->waiter);
    answer(g, r->token, r->id);
    request_destroy(r);
}

static void hold_tick(struct group *g)
{
    if (g->hold && g->node->now >= g->hold->until)
        hold_end(g);
}

static void hold_destroy(struct group *g)
{
    if (g->hold)
        request_destroy(g->hold->waiter);
    g_free(TAKE(g->hold));
}

const struct replica_part hold_part = {
    .destroy = hold_destroy,
    .tick = hold_tick,
    .yield = hold_end,
    .has_work = hold_has_work,
    .propose = hold_work,
};
