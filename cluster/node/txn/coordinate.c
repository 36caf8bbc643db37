/* SPDX-License-Identifier: Apache-2.0 */
/* coordinate.c - attempts at transactions over several groups: from the request to the decision. */
#include "cluster/base/proto/delegation.h"
#include "cluster/node/link/route.h"
#include "cluster/node/member/clocks.h"
#include "cluster/node/part.h"
#include "cluster/node/replica/table.h"
#include "cluster/node/snapshot/reclaim.h"
#include "cluster/node/txn/coordinate_impl.h"
#include "cluster/node/txn/lock_queue.h"
#include "cluster/node/txn/owners.h"

/* A request that meets locks is tried again for so long; then its client hears BUSY. */
#define PATIENCE_MS 2000
/* How long one PREPARE may take, elections included. */
#define PREPARE_MS 3000
/* Pauses between attempts, in ticks: from 1 to 2, then 4, then 8 at most. */
#define PAUSE_TICKS_MAX 8

enum attempt_state {
    ATTEMPT_PAUSED,    /* until retry_at, or until our own part is free */
    ATTEMPT_PREPARING, /* votes are missing */
    ATTEMPT_DECIDING,  /* DECIDE is proposed */
};

struct attempt;
struct part {
    struct attempt *attempt;
    uint32_t gid;
    uint64_t ask; /* 0: none is under way */
    bool sent;    /* the part may be prepared there */
    struct buf *vote;
};

struct attempt {
    struct coordinator *coordinator;
    struct request *request; /* body: the txn */
    uint64_t client, seq;
    uint64_t age; /* when it was tried first */
    enum attempt_state state;
    struct txid id;
    unsigned tries;
    uint64_t began, retry_at;  /* ticks */
    uint64_t until;
    uint64_t decide;           /* the ask of the DECIDE */
    struct lock_wait *waiting; /* for others' locks on our own part; or NULL */
    bool has_first;            /* the last try met a lock at group `first` ... */
    uint32_t first;            /* ... so this one asks that group before the others */
    struct owners owners;      /* of this try; gids[i] is that of parts[i] */
    unsigned n_parts;          /* 0: none is asked yet */
    struct part parts[GROUPS_MAX];
};

static void coordinator_create(struct group *g)
{
    struct coordinator *c = g_new0(struct coordinator, 1);
    c->group = g;
    c->attempts = g_ptr_array_new();
    c->outcomes = g_ptr_array_new();
    c->ended = g_array_new(FALSE, FALSE, sizeof(struct txid));
    c->asks = g_array_new(FALSE, FALSE, sizeof(void *));
    g->coordinator = c;
}

static void parts_drop(struct attempt *a)
{
    struct node *n = a->coordinator->group->node;
    for (unsigned i = 0; i < a->n_parts; i++) {
        ask_drop(n, a->parts[i].ask);
        buf_unref(a->parts[i].vote);
    }
    a->n_parts = 0;
}

static void attempt_free(struct attempt *a)
{
    parts_drop(a);
    lock_queue_leave(a->waiting);
    ask_drop(a->coordinator->group->node, a->decide);
    request_destroy(a->request);
    g_free(a);
}

static void coordinator_destroy(struct group *g)
{
    struct coordinator *c = g->coordinator;
    if (!c)
        return;
    for (guint i = 0; i < c->attempts->len; i++)
        attempt_free(g_ptr_array_index(c->attempts, i));
    outcomes_drop(c);
    questions_drop(c);
    g_ptr_array_free(c->attempts, TRUE);
    g_ptr_array_free(c->outcomes, TRUE);
    g_array_free(c->ended, TRUE);
    g_array_free(c->asks, TRUE);
    g_free(c);
}

/* --- leadership ------------------------------------------------------------------------------- */

bool coordinator_leads(struct coordinator *c)
{
    struct group *g = c->group;
    if (!g->leading || group_is_paused(g) || g->role != RAFT_LEADER)
        return false;
    if (c->term == g->term)
        return true;
    bool again = g->term == c->ended_term;
    if (again && g->applied < c->ended_index)
        return false;
    ASSERT(c->term == 0); /* coordinator_yield came between */
    unsigned n;
    c->term = g->term;
    c->last_n = again ? c->ended_n : 0;
    c->seen = 0;
    const struct kv_decision *const *all = kv_decisions(g->kv, &n);
    for (unsigned i = 0; i < n; i++)
        outcome_commit(c, all[i]);
    return true;
}

static void coordinator_yield(struct group *g)
{
    struct coordinator *c = g->coordinator;
    for (guint i = 0; i < c->attempts->len; i++) {
        struct attempt *a = g_ptr_array_index(c->attempts, i);
        if (a->request)
            request_fail(TAKE(a->request), -ERR_NOT_LEADER, group_hint(c->group), NULL);
        attempt_free(a);
    }
    g_ptr_array_set_size(c->attempts, 0);
    outcomes_drop(c);
    questions_drop(c);
    if (c->term > 0) {
        struct raft_status s;
        raft_get_status(g->raft, &s);
        c->ended_term = c->term;
        c->ended_index = s.last;
        c->ended_n = c->last_n;
    }
    c->term = 0;
}

/* A paused attempt's txid is over: it was aborted. */
static bool may_be_prepared(const struct attempt *a)
{
    return a->state != ATTEMPT_PAUSED;
}

struct txid coordinator_below(const struct coordinator *c, uint32_t gid)
{
    struct txid oldest = {c->group->gid, c->term, c->last_n + 1};
    for (guint i = 0; i < c->attempts->len; i++) {
        const struct attempt *a = g_ptr_array_index(c->attempts, i);
        if (may_be_prepared(a) && a->id.n < oldest.n)
            oldest.n = a->id.n;
    }
    return outcomes_below(c, gid, oldest);
}

bool coordinator_has(const struct coordinator *c, const struct txid *id)
{
    for (guint i = 0; i < c->attempts->len; i++) {
        const struct attempt *a = g_ptr_array_index(c->attempts, i);
        if (may_be_prepared(a) && txid_order(&a->id, id) == 0)
            return true;
    }
    return false;
}

bool coordinator_quiet(struct coordinator *c)
{
    bool quiet = coordinator_leads(c);
    for (guint i = 0; quiet && i < c->attempts->len; i++)
        quiet = !may_be_prepared(g_ptr_array_index(c->attempts, i));
    return quiet;
}

unsigned coordinator_attempts(const struct coordinator *c)
{
    return c->attempts->len;
}

/* --- the end of an attempt -------------------------------------------------------------------- */

static void attempt_end(struct attempt *a)
{
    g_ptr_array_remove(a->coordinator->attempts, a);
    attempt_free(a);
}

static void abort_parts(struct attempt *a)
{
    uint32_t gids[GROUPS_MAX];
    unsigned n = 0;
    for (unsigned i = 0; i < a->n_parts; i++)
        if (a->parts[i].sent)
            gids[n++] = a->parts[i].gid;
    a->state = ATTEMPT_PAUSED; /* from here on its txid is over */
    outcome_abort(a->coordinator, &a->id, gids, n);
    parts_drop(a);
}

static void attempt_fail(struct attempt *a, int err)
{
    request_fail(TAKE(a->request), err, 0, NULL);
    attempt_end(a);
}

/* Aborts the try. The next one comes after a pause, if that may help; else the client hears err. */
static void attempt_try_again(struct attempt *a, int err)
{
    struct node *n = a->coordinator->group->node;
    abort_parts(a);
    if (err == -ERR_DELEGATED && n->now < a->began + TICKS(DELEGATION_PATIENCE_MS))
        err = -ERR_BUSY; /* it has not waited yet, because it held locks */
    if (err != -ERR_BUSY && err != -ERR_WRONG_GROUP && err != -ERR_STALE && err != -ERR_TIMEOUT) {
        attempt_fail(a, err);
        return;
    }
    if (n->now >= a->until) {
        attempt_fail(a, -ERR_BUSY);
        return;
    }
    uint64_t most = MIN(UINT64_C(1) << MIN(a->tries, 10u), PAUSE_TICKS_MAX);
    a->retry_at = n->now + 1 + rng_below(n->env.rng, most);
}

/* --- DECIDE ----------------------------------------------------------------------------------- */

static void on_decided(void *ctx, int err, unsigned type, struct bytes body)
{
    struct attempt *a = ctx;
    struct coordinator *c = a->coordinator;
    struct msg_decided m;
    struct msg_txn_reply reply;
    struct arena *scratch = &c->group->node->scratch;
    a->decide = 0;
    if (err == 0)
        err = dec_decided(body, scratch, &m);
    if (err == 0)
        err = dec_txn_reply(m.reply, scratch, &reply);
    /* What is logged is answered so, unless coordinator_yield came first and dropped the ask. */
    ASSERT(err == 0 && type == MSG_decided);
    const struct kv_decision *d = kv_decision(c->group->kv, &a->id);
    if (m.commit && d) {
        outcome_commit(c, d);
    } else {
        ASSERT(!m.commit);
        if (reply.status == ERR_BUSY || reply.status == ERR_WRONG_GROUP) {
            attempt_try_again(a, -(int)reply.status);
            return;
        }
        abort_parts(a);
    }
    request_answer(a->request, MSG_txn_reply, m.reply);
    attempt_end(a);
    group_touch(c->group); /* a turn may wait for the end of its change */
}

static void on_own_free(void *ctx, int err);

/* Waits until our own part is free of others' locks. `holds`: other groups have prepared theirs.
 * 0: it is free; 1: on_own_free will be called; -ERR_BUSY: the attempt may not wait. */
static int await_own(struct attempt *a, const struct msg_txn *t, bool holds)
{
    struct coordinator *c = a->coordinator;
    struct arena arena CLEANUP(arena_finish) = {0};
    struct msg_txn own;
    const struct lock_claim claim = {a->id, a->age, a->until, holds, on_own_free, a};
    part_of(t, a->owners.map, 0, &arena, &own);
    return lock_queue_await(c->group->stages->lock_queue, &own, &claim, &a->waiting);
}

static void fill_votes(const struct attempt *a, struct arena *arena, struct msg_decide *m)
{
    unsigned shards = a->coordinator->group->node->config.shards;
    m->n_votes = a->n_parts;
    m->votes = arena_array(arena, a->n_parts, sizeof(*m->votes));
    for (unsigned i = 0; i < a->n_parts; i++) {
        struct decide_vote *v = &m->votes[i];
        *v = (struct decide_vote){.gid = a->parts[i].gid, .reply = buf_bytes(a->parts[i].vote)};
        v->shards = arena_array(arena, shards, sizeof(*v->shards));
        for (unsigned s = 0; s < shards; s++)
            if (a->owners.map[s] == i + 1)
                v->shards[v->n_shards++].shard = (uint16_t)s;
    }
}

/* Replaces each group's reply, with all that was read there, by TOO_BIG. */
static void refuse_votes(struct msg_decide *m, struct arena *arena)
{
    CLEANUP(enc_finish) struct enc e = {0};
    const struct msg_txn_reply too_big = {.status = ERR_TOO_BIG};
    enc_txn_reply(&e, &too_big);
    for (uint32_t i = 0; i < m->n_votes; i++)
        m->votes[i].reply = arena_copy(arena, enc_view(&e));
}

/* A large request and all that it read may together be more than an entry holds. Then DECIDE says
 * TOO_BIG, as it would if the reply alone were too big. That is a result, so a retry hears the
 * same. */
static void enc_decide_of(const struct attempt *a, const struct msg_txn *t, struct arena *arena,
                          struct enc *e)
{
    CLEANUP(enc_finish) struct enc whole = {0};
    struct msg_txn stripped;
    struct msg_decide m = {.term = a->id.term, .n = a->id.n};
    part_strip_others(t, a->owners.map, 0, arena, &stripped);
    enc_txn(&whole, &stripped);
    m.txn = enc_view(&whole);
    fill_votes(a, arena, &m);
    enc_decide(e, &m);
    if (e->n < RAFT_ENTRY_BYTES_MAX) /* the entry has one byte more: the kind of command */
        return;
    refuse_votes(&m, arena);
    enc_reset(e);
    enc_decide(e, &m);
}

/* Proposes DECIDE as soon as our own part is free; once per txid. */
static void attempt_decide(struct attempt *a)
{
    struct group *g = a->coordinator->group;
    struct node *n = g->node;
    struct arena arena CLEANUP(arena_finish) = {0};
    CLEANUP(enc_finish) struct enc e = {0};
    struct msg_txn t;
    int err = dec_txn(buf_bytes(a->request->body), &arena, &t);
    ASSERT(err == 0); /* it was decoded when it came */
    if (reclaim_mark_overtakes(g, a->request)) {
        abort_parts(a);
        attempt_fail(a, -ERR_BUSY);
        return;
    }
    err = await_own(a, &t, true);
    if (err < 0)
        attempt_try_again(a, err);
    if (err != 0)
        return;
    enc_decide_of(a, &t, &arena, &e);
    struct request *r = ask_self(n, on_decided, a);
    if (!r) {
        attempt_try_again(a, -ERR_BUSY);
        return;
    }
    a->decide = r->id;
    a->state = ATTEMPT_DECIDING;
    err = group_propose(g, KV_CMD_DECIDE, enc_view(&e), r);
    if (err == 0)
        return;
    ask_drop(n, a->decide); /* not logged: nobody will hear of it */
    a->decide = 0;
    attempt_try_again(a, -ERR_BUSY);
}

/* --- PREPARE ---------------------------------------------------------------------------------- */

static bool all_sent(const struct attempt *a)
{
    for (unsigned i = 0; i < a->n_parts; i++)
        if (!a->parts[i].sent)
            return false;
    return true;
}

static bool all_answered(const struct attempt *a)
{
    for (unsigned i = 0; i < a->n_parts; i++)
        if (a->parts[i].ask != 0)
            return false;
    return true;
}

static void send_rest(struct attempt *a);

static void on_vote(void *ctx, int err, unsigned type, struct bytes body)
{
    struct part *p = ctx;
    struct attempt *a = p->attempt;
    struct msg_txn_reply reply;
    p->ask = 0;
    if (err == 0 && (type != MSG_txn_reply ||
                     dec_txn_reply(body, &a->coordinator->group->node->scratch, &reply) < 0))
        err = -ERR_INVALID;
    if (err == 0 && reply.status != 0 && reply.status != ERR_FAILED && reply.status != ERR_TOO_BIG)
        err = -(int)reply.status;
    if (err == 0)
        p->vote = buf_copy(body);
    p->sent = err == 0 || err == -ERR_TIMEOUT; /* else the group said that it is not prepared */
    if (err < 0) {
        a->has_first = err == -ERR_BUSY || err == -ERR_DELEGATED;
        a->first = p->gid;
        attempt_try_again(a, err); /* groups that have not answered hear ABORT, too */
        return;
    }
    send_rest(a);
    if (all_answered(a))
        attempt_decide(a);
}

static void send_prepare(struct attempt *a, unsigned i, const struct msg_txn *t,
                         enum prepare_wait wait)
{
    struct coordinator *c = a->coordinator;
    struct arena arena CLEANUP(arena_finish) = {0};
    CLEANUP(enc_finish) struct enc part_enc = {0}, e = {0};
    struct txid below = coordinator_below(c, a->parts[i].gid);
    struct msg_txn part;
    part_of(t, a->owners.map, (uint8_t)(i + 1), &arena, &part);
    enc_txn(&part_enc, &part);
    const struct msg_prepare m = {
        .gid = a->id.gid,
        .term = a->id.term,
        .n = a->id.n,
        .below_term = below.term,
        .below_n = below.n,
        .part = enc_view(&part_enc),
    };
    enc_prepare(&e, &m);
    a->parts[i].sent = true;
    unsigned how = wait | (delegation_is_used(t) ? PREPARE_OF_BATCH : 0);
    a->parts[i].ask = ask_prepare(c->group->node, a->parts[i].gid, how, a->age, enc_view(&e),
                                  PREPARE_MS, on_vote, &a->parts[i]);
}

/* The part that must be prepared before the others are asked, so that nothing is locked elsewhere
 * meanwhile. It is one whose group has no known leader: that group may be dead, and the others
 * would keep their locks while it is awaited. Else it is the one where the last try met a lock.
 * n_parts: there is no such part. */
static unsigned first_part(const struct attempt *a)
{
    unsigned first = a->n_parts;
    for (unsigned i = 0; i < a->n_parts; i++) {
        if (route_leader(a->coordinator->group->node, a->parts[i].gid) == 0)
            return i;
        if (a->has_first && a->parts[i].gid == a->first)
            first = i;
    }
    return first;
}

/* Asks all groups at once, or only that of the first part: there the PREPARE may wait for any lock,
 * because the transaction holds none yet. */
static void send_prepares(struct attempt *a, const struct msg_txn *t)
{
    unsigned first = first_part(a);
    if (a->n_parts > 1 && first < a->n_parts) {
        send_prepare(a, first, t, PREPARE_WAITS);
        return;
    }
    for (unsigned i = 0; i < a->n_parts; i++)
        send_prepare(a, i, t, a->n_parts > 1 ? PREPARE_WAITS_FOR_YOUNGER : PREPARE_WAITS);
}

/* Asks the groups that send_prepares left out. */
static void send_rest(struct attempt *a)
{
    struct arena arena CLEANUP(arena_finish) = {0};
    struct msg_txn t;
    if (all_sent(a))
        return;
    int err = dec_txn(buf_bytes(a->request->body), &arena, &t);
    ASSERT(err == 0); /* it was decoded when it came */
    for (unsigned i = 0; i < a->n_parts; i++)
        if (!a->parts[i].sent)
            send_prepare(a, i, &t, PREPARE_WAITS_FOR_YOUNGER);
}

/* All shards that it needs have come here meanwhile, so it is a transaction of one group now. */
static void run_alone(struct attempt *a, const struct msg_txn *t)
{
    struct request *r = TAKE(a->request);
    lock_queue_txn(a->coordinator->group, r, t, buf_bytes(r->body));
    attempt_end(a);
}

/* No group is asked yet: the attempt begins when our own part is free. err: it may not wait for
 * that, and begins after a pause. */
static void pause_for_own(struct attempt *a, int err)
{
    a->state = ATTEMPT_PAUSED;
    a->retry_at = UINT64_MAX;
    if (err < 0)
        attempt_try_again(a, err);
}

static void attempt_begin(struct attempt *a)
{
    struct coordinator *c = a->coordinator;
    struct arena arena CLEANUP(arena_finish) = {0};
    struct msg_txn t;
    int err = dec_txn(buf_bytes(a->request->body), &arena, &t);
    ASSERT(err == 0); /* it was decoded when it came */
    a->tries++;
    err = owners_find(c->group, &t, a->tries, &a->owners);
    if (err < 0) {
        attempt_try_again(a, err);
        return;
    }
    /* The result is kept with the lowest shard written, and a retry looks for it there. So only that
     * shard's owner may coordinate. */
    if (!owners_keep_result(&a->owners, &t)) { /* the shard left us a moment ago */
        attempt_fail(a, -ERR_WRONG_GROUP);
        return;
    }
    if (a->owners.n == 0) {
        run_alone(a, &t);
        return;
    }
    err = await_own(a, &t, false);
    if (err != 0) {
        pause_for_own(a, err);
        return;
    }
    a->id = (struct txid){c->group->gid, c->term, ++c->last_n};
    a->state = ATTEMPT_PREPARING;
    while (a->n_parts < a->owners.n) {
        a->parts[a->n_parts] = (struct part){.attempt = a, .gid = a->owners.gids[a->n_parts]};
        a->n_parts++;
    }
    send_prepares(a, &t);
}

static void on_own_free(void *ctx, int err)
{
    struct attempt *a = ctx;
    a->waiting = NULL;
    if (err < 0)
        attempt_try_again(a, err);
    else if (a->state == ATTEMPT_PAUSED)
        attempt_begin(a);
    else
        attempt_decide(a);
}

/* --- requests --------------------------------------------------------------------------------- */

/* The client may ask again, because a link broke or it heard nothing. Then the attempt that is
 * under way answers the new request. */
static bool joined(struct coordinator *c, const struct msg_txn *t, struct request *r)
{
    for (guint i = 0; i < c->attempts->len; i++) {
        struct attempt *a = g_ptr_array_index(c->attempts, i);
        if (a->client != t->client || a->seq != t->seq || !a->request)
            continue;
        /* What was prepared must be what is decided, so the first request's bytes stay. */
        struct buf *first = a->request->body;
        a->request->body = r->body;
        r->body = first;
        uint64_t change = a->request->change;
        a->request->change = r->change;
        r->change = change;
        request_destroy(a->request);
        a->request = r;
        return true;
    }
    return false;
}

void coordinate(struct group *g, struct request *r, const struct msg_txn *t, struct bytes body)
{
    struct coordinator *k = g->coordinator;
    if (!coordinator_leads(k) || k->attempts->len >= ATTEMPTS_MAX || !request_keep(r, body)) {
        request_fail(r, -ERR_BUSY, 0, NULL);
        return;
    }
    if (joined(k, t, r))
        return;
    struct attempt *a = g_new0(struct attempt, 1);
    a->coordinator = k;
    a->request = r;
    a->client = t->client;
    a->seq = t->seq;
    a->age = clocks_now(g->node);
    a->began = g->node->now;
    a->until = a->began + TICKS(PATIENCE_MS);
    g_ptr_array_add(k->attempts, a);
    attempt_begin(a);
}

static void coordinator_tick(struct group *g)
{
    struct coordinator *c = g->coordinator;
    uint64_t now = g->node->now;
    if (!coordinator_leads(c))
        return;
    for (guint i = 0; i < c->attempts->len;) {
        struct attempt *a = g_ptr_array_index(c->attempts, i);
        if (a->state == ATTEMPT_PAUSED && now >= a->retry_at)
            attempt_begin(a);
        if (i < c->attempts->len && g_ptr_array_index(c->attempts, i) == a)
            i++;
    }
    outcomes_tick(c);
}

const struct replica_part coordinator_part = {
    .create = coordinator_create,
    .destroy = coordinator_destroy,
    .tick = coordinator_tick,
    .house = participant_house,
    .yield = coordinator_yield,
};
