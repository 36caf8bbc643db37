/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/node/shard/write_throttle.h"
#include "cluster/node/link/request.h"
#include "cluster/node/part.h"
#include "cluster/node/replica/space.h"

/* Nobody waits during the pages and so many passes: a move whose passes get shorter by themselves
 * needs no more. */
#define PASSES_FREE 5
#define CREDIT_MAX  ((int64_t)KIB(128))
#define SLOWEST     12 /* a byte may be written for every 4096 that are copied */
#define WAIT_MS     1000
#define SILENT_MS   500 /* no piece: the new owner is away */
#define MOVES_MAX   16

/* A shard that is being copied. */
struct chase {
    unsigned shard;
    unsigned n_passes;
    uint64_t pass, last; /* bytes of this pass so far, and of the one before */
    unsigned slow;       /* one byte may be written for every 2^slow that are copied */
    int64_t credit;      /* so many bytes may be written */
    uint64_t piece_at;   /* tick */
};

struct throttled {
    struct request *request;
    unsigned shard;
    uint64_t until; /* tick */
};

struct throttle {
    struct group *group;
    struct chase all[MOVES_MAX];
    unsigned n;
    GQueue waiting; /* struct throttled, the oldest first */
    bool serving;
};

static void throttle_create(struct group *g)
{
    struct throttle *p = g_new0(struct throttle, 1);
    p->group = g;
    g_queue_init(&p->waiting);
    g->stages->throttle = p;
}

static void throttle_yield(struct group *g)
{
    struct throttle *p = g->stages->throttle;
    struct throttled *h;
    while ((h = g_queue_pop_head(&p->waiting)) != NULL) {
        request_fail(h->request, -ERR_NOT_LEADER, group_hint(p->group), NULL);
        g_free(h);
    }
    p->n = 0;
}

static void throttle_destroy(struct group *g)
{
    struct throttle *p = g->stages->throttle;
    struct throttled *h;
    if (!p)
        return;
    while ((h = g_queue_pop_head(&p->waiting)) != NULL) {
        request_destroy(h->request);
        g_free(h);
    }
    g_free(p);
}

/* --- the copying ------------------------------------------------------------------------------ */

static struct chase *chase_find(struct throttle *p, unsigned shard)
{
    for (unsigned i = 0; i < p->n; i++)
        if (p->all[i].shard == shard)
            return &p->all[i];
    return NULL;
}

/* Slows the writers further if the pass was longer than half of the one before. It may be, though
 * they wrote half as much: after a few bytes written to a large row, all of it is copied again. */
static void end_pass(struct chase *c)
{
    if (++c->n_passes > PASSES_FREE + 1 && c->pass > c->last / 2 && c->slow < SLOWEST)
        c->slow++;
    c->last = c->pass;
    c->pass = 0;
}

void throttle_piece(struct throttle *p, unsigned shard, size_t bytes, bool ends_pass)
{
    struct chase *c = chase_find(p, shard);
    if (!c && p->n == MOVES_MAX)
        return;
    if (!c) {
        c = &p->all[p->n++];
        *c = (struct chase){.shard = shard, .slow = 1};
    }
    c->piece_at = p->group->node->now;
    c->pass += bytes;
    if (ends_pass)
        end_pass(c);
    if (c->n_passes > PASSES_FREE)
        c->credit = MIN(c->credit + (int64_t)(bytes >> c->slow), MAX(CREDIT_MAX, (int64_t)bytes));
}

static bool is_over(const struct throttle *p, const struct chase *c)
{
    const struct kv_shard *s = kv_shard(p->group->kv, c->shard);
    return (s->state != SHARD_MOVING && s->state != SHARD_CLOSING) ||
           p->group->node->now > c->piece_at + TICKS(SILENT_MS);
}

/* --- the writers ------------------------------------------------------------------------------ */

/* A shard that t writes and whose writers have to wait; NULL: there is none. */
static struct chase *chase_of(struct throttle *p, const struct msg_txn *t)
{
    for (uint32_t i = 0; p->n > 0 && i < t->n_writes; i++) {
        struct chase *c = chase_find(p, get_be16(t->writes[i].key.p));
        if (c && c->n_passes > PASSES_FREE)
            return c;
    }
    return NULL;
}

bool throttle_holds(struct throttle *p, struct conn *c, uint64_t id, const struct msg_txn *t,
                    struct bytes body)
{
    struct chase *chase = chase_of(p, t);
    /* A nearly full disk takes few writes anyway. Its check of space may wait for a fetch, after which a
     * released request would be held again. */
    if (!chase || space_refuses(p->group->node))
        return false;
    if (p->serving || (chase->credit > 0 && g_queue_is_empty(&p->waiting))) {
        chase->credit -= (int64_t)body.n;
        return false;
    }
    struct request *r = request_create(p->group->node, c, id, MSG_txn, body);
    if (!r)
        return false;
    struct throttled *h = g_new0(struct throttled, 1);
    r->gid = p->group->gid;
    *h = (struct throttled){r, chase->shard, p->group->node->now + TICKS(WAIT_MS)};
    g_queue_push_tail(&p->waiting, h);
    return true;
}

static bool may_go(struct throttle *p, const struct throttled *h)
{
    const struct chase *c = chase_find(p, h->shard);
    return !c || c->credit > 0 || p->group->node->now >= h->until;
}

static void throttle_tick(struct group *g)
{
    struct throttle *p = g->stages->throttle;
    for (unsigned i = p->n; i > 0; i--)
        if (is_over(p, &p->all[i - 1]))
            p->all[i - 1] = p->all[--p->n];
    p->serving = true;
    for (GList *l = p->waiting.head, *next; l; l = next) {
        struct throttled *h = l->data;
        next = l->next;
        if (!may_go(p, h))
            continue;
        g_queue_delete_link(&p->waiting, l);
        request_serve(h->request);
        g_free(h);
    }
    p->serving = false;
}

const struct replica_part throttle_part = {
    .create = throttle_create,
    .destroy = throttle_destroy,
    .tick = throttle_tick,
    .yield = throttle_yield,
};
