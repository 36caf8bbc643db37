/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/node/write/turn.h"
#include "cluster/kv/delegations.h"
#include "cluster/node/link/route.h"
#include "cluster/node/listen.h"
#include "cluster/node/part.h"
#include "cluster/node/replica/table.h"
#include "cluster/node/serve.h"
#include "cluster/node/session.h"

/* If a change takes longer, it waits for a mount or a group that has failed. Then all go on. */
#define SETTLE_MS 500
/* A read is answered before its client would send it again. */
#define QUEUE_MS 2000

static_assert(TURN_REST_MAX_MS < QUEUE_MS, "a read outlasts its client's usual rest");

enum row_state {
    ROW_FREE,     /* writes pass; the clients of any queued reads are resting */
    ROW_SETTLING, /* the holder's read waits for the changes under way */
    ROW_GRANTED,  /* it was answered */
    ROW_WRITING,  /* the holder's write is under way */
};

struct turn {
    struct request *read; /* a TXN; NULL once it is served */
    uint64_t client, number;
    bool withholds_promises;
    uint64_t until; /* tick: the end of its time in the queue */
};

struct row {
    struct group *group;
    uint8_t key[CALLBACK_UNIT];
    enum row_state state;
    struct turn holder; /* unless ROW_FREE */
    uint64_t until;     /* tick: the state's time limit */
    uint64_t since_ns;  /* when the state began */
    raft_index last;    /* the end of the log then */
    GArray *queue;      /* struct turn, the oldest first */
    GQueue writes;      /* struct parked: they wait for the end of this turn */
    struct turn_paces paces;
};

struct ban {
    uint64_t client, until;
};

struct turns {
    GPtrArray *rows; /* struct row; only turn_tick removes any */
    GArray *bans;    /* struct ban */
};

static uint64_t now_ns(const struct group *g)
{
    return g->node->env.mono_ns(g->node->env.ctx);
}

/* --- rows ------------------------------------------------------------------------------------- */

static struct row *row_find(const struct group *g, struct bytes key)
{
    for (guint i = 0; key.n == CALLBACK_UNIT && i < g->stages->turns->rows->len; i++) {
        struct row *w = g->stages->turns->rows->pdata[i];
        if (memcmp(w->key, key.p, key.n) == 0)
            return w;
    }
    return NULL;
}

static bool is_idle(const struct row *w)
{
    return w->state == ROW_FREE && w->queue->len == 0;
}

static struct row *row_add(struct group *g)
{
    struct row *w = g_new0(struct row, 1);
    w->group = g;
    w->queue = g_array_new(FALSE, FALSE, sizeof(struct turn));
    turn_paces_init(&w->paces);
    g_ptr_array_add(g->stages->turns->rows, w);
    return w;
}

/* Clears the idle row that was used least recently. NULL: none is idle. */
static struct row *row_recycle(struct group *g)
{
    struct row *oldest = NULL;
    for (guint i = 0; i < g->stages->turns->rows->len; i++) {
        struct row *w = g->stages->turns->rows->pdata[i];
        if (is_idle(w) && (!oldest || w->paces.used_ns < oldest->paces.used_ns))
            oldest = w;
    }
    if (oldest)
        (void)turn_paces_expire(&oldest->paces, UINT64_MAX);
    return oldest;
}

/* NULL: too many are in use, or the key is not a unit, so its changes are not tracked. */
static struct row *row_need(struct group *g, struct bytes key)
{
    struct row *w = row_find(g, key);
    if (w || key.n != CALLBACK_UNIT)
        return w;
    w = g->stages->turns->rows->len < TURN_ROWS_MAX ? row_add(g) : row_recycle(g);
    if (w)
        memcpy(w->key, key.p, key.n);
    return w;
}

static void row_destroy(void *row)
{
    struct row *w = row;
    g_array_free(w->queue, TRUE);
    turn_paces_finish(&w->paces);
    g_free(w);
}

static struct turn *queued(const struct row *w, guint i)
{
    return &g_array_index(w->queue, struct turn, i);
}

static struct turn dequeue(struct row *w, guint i)
{
    const struct turn turn = *queued(w, i);
    g_array_remove_index(w->queue, i);
    return turn;
}

static bool is_full(const struct row *w)
{
    return w->queue->len + w->writes.length >= TURN_QUEUE_MAX;
}

static void enter(struct row *w, enum row_state state)
{
    const uint64_t ms =
        state == ROW_GRANTED ? turn_pace_limit_ms(&w->paces, w->holder.client) : SETTLE_MS;
    w->state = state;
    w->until = w->group->node->now + TICKS(ms);
    w->since_ns = now_ns(w->group);
    w->last = group_last_index(w->group);
}

/* Whether the row's shard has left, or a mount may change the row without asking. */
static bool is_elsewhere(const struct row *w)
{
    struct kv_read get = {.op = KV_GET, .key = bytes_of(w->key, sizeof(w->key))};
    const struct msg_txn t = {.n_reads = 1, .reads = &get};
    return !kv_serves(w->group->kv, &t) ||
           kv_delegations_meet(kv_delegations(w->group->kv), &t, NULL, NULL);
}

/* Whether no change of the row is under way. If no mount listens, changes are not tracked by key. */
static bool is_settled(const struct row *w)
{
    const struct group *g = w->group;
    const struct callbacks *c = listen_callbacks(g);
    struct kv_read get = {.op = KV_GET, .key = bytes_of(w->key, sizeof(w->key))};
    const struct msg_txn t = {.n_reads = 1, .reads = &get};
    struct txid by;
    struct bytes locked;
    return (callbacks_settled(c, &get.key, 1) ||
            (callbacks_listeners(c) == 0 && g->applied >= w->last)) &&
           !kv_conflict(g->kv, &t, &by, &locked);
}

/* --- slow clients ----------------------------------------------------------------------------- */

static bool is_banned(const struct group *g, uint64_t client)
{
    for (guint i = 0; i < g->stages->turns->bans->len; i++)
        if (g_array_index(g->stages->turns->bans, struct ban, i).client == client)
            return true;
    return false;
}

static void ban(struct group *g, uint64_t client)
{
    const struct ban b = {client, g->node->now + TICKS(TURN_BAN_MS)};
    if (!is_banned(g, client))
        g_array_append_val(g->stages->turns->bans, b);
}

static bool others_wait(const struct row *w)
{
    for (guint i = 0; i < w->queue->len; i++)
        if (queued(w, i)->client != w->holder.client)
            return true;
    return w->writes.length > 0;
}

/* The holder has written, given up or run out of time. */
static void note_pace(struct row *w, bool expired)
{
    const uint64_t ended_ns = now_ns(w->group);
    const struct turn_outcome outcome = {.client = w->holder.client,
                                         .took_ns = ended_ns - w->since_ns,
                                         .expired = expired,
                                         .delayed_others = others_wait(w)};
    turn_pace_note(&w->paces, outcome, ended_ns);
}

/* The holder may be dead, so the reads that it has queued get no turns. */
static void note_expiry(struct row *w)
{
    w->group->node->counters.turns_expired++;
    note_pace(w, true);
    if (turn_pace_is_hopeless(&w->paces, w->holder.client))
        ban(w->group, w->holder.client);
    for (guint i = 0; i < w->queue->len; i++)
        if (queued(w, i)->client == w->holder.client)
            queued(w, i)->until = 0;
}

/* The place in the queue of the next read to answer; its length if there is none. */
static guint next_turn(const struct row *w)
{
    guint yielding = w->queue->len;
    for (guint i = 0; i < w->queue->len; i++) {
        const struct turn *turn = queued(w, i);
        const enum turn_readiness is =
            turn_pace_readiness(&w->paces, turn->client, now_ns(w->group));
        if (is == TURN_READY || w->group->node->now >= turn->until)
            return i;
        if (is == TURN_YIELDS)
            yielding = MIN(yielding, i);
    }
    return yielding;
}

/* --- from turn to turn ------------------------------------------------------------------------ */

static void answer(struct group *g, struct request *read)
{
    read_txn(g, read, &(const struct raft_read){0});
}

static void end_turn(struct row *w)
{
    w->state = ROW_FREE;
    w->paces.used_ns = now_ns(w->group);
    if (w->holder.read)
        answer(w->group, TAKE(w->holder.read));
    while (w->writes.length > 0)
        stage_resume(g_queue_pop_head(&w->writes));
    group_touch(w->group);
}

static void dissolve(struct row *w)
{
    end_turn(w);
    while (w->queue->len > 0)
        answer(w->group, dequeue(w, 0).read);
}

static bool is_eligible(const struct group *g, const struct turn *turn)
{
    return g->node->now < turn->until && !is_banned(g, turn->client) &&
           conn_find(g->node, turn->read->token);
}

static void grant(struct row *w)
{
    enter(w, ROW_GRANTED);
    w->group->node->counters.turns++;
    answer(w->group, TAKE(w->holder.read));
}

/* Whether the change for which the row waits may itself be waiting for a write of this client. */
static bool may_need(const struct row *w, uint64_t client)
{
    return w->state != ROW_GRANTED && callbacks_is_late(listen_callbacks(w->group), client);
}

/* The first such write that is parked, or NULL. */
static struct parked *needed_write(const struct row *w)
{
    for (const GList *l = w->writes.head; l; l = l->next)
        if (may_need(w, ((const struct parked *)l->data)->session))
            return l->data;
    return NULL;
}

static bool can_step(const struct row *w)
{
    if (w->state == ROW_FREE)
        return next_turn(w) < w->queue->len;
    return w->group->node->now > w->until || is_elsewhere(w) || needed_write(w) ||
           (w->state != ROW_GRANTED && is_settled(w));
}

static void step(struct row *w)
{
    struct parked *needed = needed_write(w);
    if (needed) {
        g_queue_remove(&w->writes, needed);
        stage_resume(needed);
    } else if (w->state == ROW_FREE) {
        w->holder = dequeue(w, next_turn(w));
        enter(w, ROW_SETTLING);
    } else if (is_elsewhere(w) || (w->state != ROW_GRANTED && !is_settled(w))) {
        dissolve(w);
    } else if (w->state == ROW_SETTLING && is_eligible(w->group, &w->holder)) {
        grant(w);
    } else {
        if (w->state == ROW_GRANTED)
            note_expiry(w);
        end_turn(w);
    }
}

/* --- writes ----------------------------------------------------------------------------------- */

/* The row for whose turn t must wait, or NULL. The holder of one of the rows waits for no other, so there is no cycle. */
static struct row *row_in_the_way(const struct group *g, const struct msg_txn *t)
{
    struct row *taken = NULL;
    for (uint32_t i = 0; i < t->n_writes; i++) {
        struct row *w = row_find(g, t->writes[i].key);
        if (!w || w->state == ROW_FREE || may_need(w, t->client))
            continue;
        if (w->holder.client == t->client && w->state == ROW_GRANTED)
            return NULL;
        taken = w;
    }
    return taken && !delegation_is_used(t) ? taken : NULL;
}

/* t is about to go on towards the log. */
static void note_write(struct group *g, const struct msg_txn *t)
{
    for (uint32_t i = 0; i < t->n_writes; i++) {
        struct row *w = row_find(g, t->writes[i].key);
        if (w)
            w->paces.used_ns = now_ns(g);
        if (!w || w->state != ROW_GRANTED || w->holder.client != t->client)
            continue;
        note_pace(w, false);
        enter(w, ROW_WRITING);
        group_touch(g);
    }
}

int turn_admit(struct group *g, struct write_request *w)
{
    const bool may_wait = w->kind == WRITE_TXN || w->command.wait == PREPARE_WAITS;
    struct row *row = may_wait ? row_in_the_way(g, &w->txn) : NULL;
    struct parked *p = row && !is_full(row) ? stage_park(g, w, STAGE_TURN) : NULL;
    if (!p) {
        note_write(g, &w->txn);
        return row ? STAGE_FULL : 0;
    }
    g_queue_push_tail(&row->writes, p);
    return STAGE_TAKEN;
}

bool turn_is_awaited(const struct group *g, struct bytes key, uint64_t client)
{
    const struct row *w = row_find(g, key);
    if (w && turn_pace_is_slow(&w->paces, client, now_ns(g)))
        return true;
    if (!w || w->state == ROW_FREE || !w->holder.withholds_promises)
        return false;
    return w->holder.client != client || w->writes.length > 0 || next_turn(w) < w->queue->len;
}

/* --- TURN_READ and TURN_END ------------------------------------------------------------------- */

static bool is_holder(const struct row *w, uint64_t client, uint64_t number)
{
    return w->holder.client == client && w->holder.number == number;
}

/* Ends the turn, or answers its read without one. False: it is not here. */
static bool withdraw(struct row *w, uint64_t client, uint64_t number)
{
    if (w && w->state != ROW_FREE && is_holder(w, client, number)) {
        end_turn(w);
        return true;
    }
    for (guint i = 0; w && i < w->queue->len; i++)
        if (queued(w, i)->client == client && queued(w, i)->number == number) {
            answer(w->group, dequeue(w, i).read);
            return true;
        }
    return false;
}

/* For TURN_END. The others have waited as long as for a write. */
static bool give_up(struct row *w, uint64_t client, uint64_t number)
{
    if (w && w->state == ROW_GRANTED && is_holder(w, client, number))
        note_pace(w, false);
    return withdraw(w, client, number);
}

static bool has_shard(const struct node *n, struct bytes key)
{
    return key.n >= 2 && get_be16(key.p) < n->config.shards;
}

int serve_turn_read(struct conn *c, uint64_t id, struct bytes body)
{
    struct node *n = c->node;
    struct msg_turn_read m;
    struct msg_txn t;
    if (dec_turn_read(body, &n->scratch, &m) < 0 || dec_txn(m.txn, &n->scratch, &t) < 0)
        return MALFORMED;
    if (t.n_writes > 0 || t.n_reads == 0 || !has_shard(n, t.reads[0].key))
        return -ERR_INVALID;
    struct group *g = route_shard_group(n, get_be16(t.reads[0].key.p));
    if (!g || c->read_only || kv_check(g->kv, &t) < 0)
        return serve_txn(c, id, m.txn);
    session_heard(g->sessions, t.client, c->level);
    return group_read_for(g, c, id, MSG_turn_read, body);
}

void read_turn_read(struct group *g, struct request *r, const struct raft_read *read)
{
    struct node *n = g->node;
    struct msg_turn_read m;
    struct msg_txn t;
    if (!group_read_holds(g, read, r))
        return;
    const bool decoded = dec_turn_read(buf_bytes(r->body), &n->scratch, &m) == 0 &&
                         dec_txn(m.txn, &n->scratch, &t) == 0;
    ASSERT(decoded); /* as when it came */
    const struct turn turn = {r, m.client, m.number, m.paced, n->now + TICKS(QUEUE_MS)};
    const bool may = g->leading && kv_has_session(g->kv, m.client) && is_eligible(g, &turn);
    struct row *w = may ? row_need(g, t.reads[0].key) : NULL;
    request_unwrap(r, MSG_txn, m.txn);
    (void)withdraw(w, m.client, m.number); /* it may have been sent again */
    if (w && !is_full(w))
        g_array_append_val(w->queue, turn);
    else
        answer(g, r);
    group_touch(g);
}

int serve_turn_end(struct conn *c, uint64_t id, struct bytes body)
{
    struct node *n = c->node;
    struct msg_turn_end m;
    if (dec_turn_end(body, &n->scratch, &m) < 0)
        return MALFORMED;
    if (!has_shard(n, m.key))
        return -ERR_INVALID;
    if (c->read_only)
        return -ERR_DENIED;
    struct group *g = route_shard_group(n, get_be16(m.key.p));
    /* A read that was interrupted may still wait for its read point. This one's comes no earlier. */
    if (g && group_is_leader(g) && !give_up(row_find(g, m.key), m.client, m.number))
        return group_read_for(g, c, id, MSG_turn_end, body);
    conn_answer_status(n, c->token, id, 0, 0, NULL);
    return 0;
}

void read_turn_end(struct group *g, struct request *r, const struct raft_read *read)
{
    struct msg_turn_end m;
    if (dec_turn_end(buf_bytes(r->body), &g->node->scratch, &m) == 0)
        (void)withdraw(row_find(g, m.key), m.client, m.number);
    conn_answer_status(g->node, r->token, r->id, 0, 0, NULL);
    request_destroy(r);
}

/* --- the part --------------------------------------------------------------------------------- */

static void turn_create(struct group *g)
{
    g->stages->turns = g_new0(struct turns, 1);
    g->stages->turns->rows = g_ptr_array_new_with_free_func(row_destroy);
    g->stages->turns->bans = g_array_new(FALSE, FALSE, sizeof(struct ban));
}

static void drop(struct group *g, struct request *r, int err)
{
    if (r && err)
        request_fail(r, err, group_hint(g), NULL);
    else
        request_destroy(r);
}

/* err 0: nobody is answered. The rows stay, for a read in one of their steps may be the cause. */
static void turn_fail(struct group *g, int err)
{
    for (guint i = 0; i < g->stages->turns->rows->len; i++) {
        struct row *w = g->stages->turns->rows->pdata[i];
        w->state = ROW_FREE;
        drop(g, TAKE(w->holder.read), err);
        while (w->queue->len > 0)
            drop(g, dequeue(w, 0).read, err);
        while (w->writes.length > 0)
            stage_cancel(g_queue_pop_head(&w->writes), err);
    }
}

static void turn_destroy(struct group *g)
{
    if (!g->stages->turns)
        return;
    turn_fail(g, 0);
    g_ptr_array_free(g->stages->turns->rows, TRUE);
    g_array_free(g->stages->turns->bans, TRUE);
    g_free(TAKE(g->stages->turns));
}

/* Forgets what is old. Bans are in the order of their times. */
static void turn_tick(struct group *g)
{
    GArray *bans = g->stages->turns->bans;
    while (bans->len > 0 && g_array_index(bans, struct ban, 0).until <= g->node->now)
        g_array_remove_index(bans, 0);
    for (guint i = g->stages->turns->rows->len; i-- > 0;) {
        struct row *w = g->stages->turns->rows->pdata[i];
        if (turn_paces_expire(&w->paces, now_ns(g)) && is_idle(w))
            g_ptr_array_remove_index_fast(g->stages->turns->rows, i);
    }
}

static bool turn_has_work(const struct group *g)
{
    for (guint i = 0; i < g->stages->turns->rows->len; i++)
        if (can_step(g->stages->turns->rows->pdata[i]))
            return true;
    return false;
}

/* Turns expire here and not in a tick: after a pause of this node, the write may be among its input. */
static void turn_propose(struct group *g)
{
    for (guint i = 0; i < g->stages->turns->rows->len; i++)
        while (can_step(g->stages->turns->rows->pdata[i]))
            step(g->stages->turns->rows->pdata[i]);
}

const struct replica_part turn_part = {
    .create = turn_create,
    .destroy = turn_destroy,
    .tick = turn_tick,
    .fail = turn_fail,
    .has_work = turn_has_work,
    .propose = turn_propose,
};
