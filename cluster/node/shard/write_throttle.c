/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/node/shard/write_throttle.h"
#include "cluster/node/part.h"
#include "cluster/node/replica/space.h"

/* Nobody waits during the pages and so many passes: a move whose passes get shorter by themselves
 * needs no more. */
#define PASSES_FREE 5
#define CREDIT_MAX  ((int64_t)KIB(128))
#define SLOWEST     12 /* a byte may be written for every 4096 that are copied */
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

struct throttle {
    struct group *group;
    struct chase all[MOVES_MAX];
    unsigned n;
};

static void throttle_create(struct group *g)
{
    struct throttle *p = g_new0(struct throttle, 1);
    p->group = g;
    g->stages->throttle = p;
}

static void throttle_yield(struct group *g)
{
    stage_cancel_all(g, STAGE_SHARD_MOVE, -ERR_NOT_LEADER);
    g->stages->throttle->n = 0;
}

static void throttle_destroy(struct group *g)
{
    stage_cancel_all(g, STAGE_SHARD_MOVE, 0);
    g_free(g->stages->throttle);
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

int throttle_admit(struct group *g, struct write_request *w)
{
    struct chase *chase = chase_of(g->stages->throttle, &w->txn);
    /* A nearly full disk takes few writes anyway. Its check of space may wait for a fetch, after which a
     * released request would be held again. */
    if (!chase || !kv_serves(g->kv, &w->txn) || space_refuses(g->node))
        return 0;
    if (stage_has_released(g, STAGE_SHARD_MOVE) ||
        (chase->credit > 0 && g->stages->parked[STAGE_SHARD_MOVE].length == 0)) {
        chase->credit -= (int64_t)w->body.n;
        return 0;
    }
    struct parked *p = stage_park(g, w, STAGE_SHARD_MOVE);
    if (!p)
        return STAGE_FULL;
    p->value = chase->shard;
    return STAGE_TAKEN;
}

static bool may_go(const struct parked *p)
{
    const struct chase *c = chase_find(p->group->stages->throttle, (unsigned)p->value);
    return !c || c->credit > 0;
}

static void throttle_tick(struct group *g)
{
    struct throttle *p = g->stages->throttle;
    for (unsigned i = p->n; i > 0; i--)
        if (is_over(p, &p->all[i - 1]))
            p->all[i - 1] = p->all[--p->n];
    stage_resume_ready(g, STAGE_SHARD_MOVE, may_go);
}

const struct replica_part throttle_part = {
    .create = throttle_create,
    .destroy = throttle_destroy,
    .tick = throttle_tick,
    .yield = throttle_yield,
};
