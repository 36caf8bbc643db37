/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/node/listen.h"
#include "cluster/base/proto/delegation.h"
#include "cluster/kv/snapshot/clone.h"
#include "cluster/node/write/invalidate.h"
#include "cluster/node/link/request.h"
#include "cluster/node/part.h"
#include "cluster/node/replica/table.h"
#include "cluster/node/write/turn.h"

#define SECONDS_BITS  32 /* of the name of a leadership; the rest is the term */
#define PROMISED_HEAD 16 /* bytes of a PROMISED before the reply */

struct listening {
    struct group *group;
    struct callbacks *callbacks;
    uint64_t leadership; /* what mounts call a term */
    raft_index begun;    /* the log's end when that began; earlier entries may change anything */
    raft_index going;    /* the newest entry by which a row goes; 0: none in this leadership */
};

struct callbacks *listen_callbacks(const struct group *g)
{
    return g->listening->callbacks;
}

/* A mount may be slow in several groups. */
static void add_slow(struct callbacks_stats *s, uint64_t client)
{
    unsigned i = 0;
    while (i < s->n_slow && s->slow[i] != client)
        i++;
    if (i == s->n_slow && i < ARRAY_LEN(s->slow))
        s->slow[s->n_slow++] = client;
}

void listen_stats(const struct node *n, struct callbacks_stats *ret)
{
    *ret = (struct callbacks_stats){0};
    for (guint i = 0; i < n->groups->len; i++) {
        struct callbacks_stats s;
        callbacks_stats(listen_callbacks(g_ptr_array_index(n->groups, i)), &s);
        ret->listeners += s.listeners;
        ret->units += s.units;
        ret->recalls += s.recalls;
        ret->waits += s.waits;
        ret->waited_out += s.waited_out;
        for (unsigned k = 0; k < s.n_slow; k++)
            add_slow(ret, s.slow[k]);
    }
}

/* --- what the callbacks decide ---------------------------------------------------------------- */

static void answer_news(struct group *g, const struct request *r, const struct callbacks_news *news)
{
    struct recalled_key keys[CALLBACK_RECALLS];
    const struct msg_recalls m = {
        .gid = g->gid,
        .term = news->term,
        .last = news->last,
        .all = news->all,
        .n_keys = (uint32_t)news->n,
        .keys = keys,
    };
    ASSERT(news->n <= ARRAY_LEN(keys));
    for (size_t i = 0; i < news->n; i++)
        keys[i].key = news->keys[i];
    CONN_ANSWER(g->node, r->token, recalls, r->id, &m);
}

static void on_answer(void *ctx, void *listen, int err, const struct callbacks_news *news)
{
    struct listening *l = ctx;
    struct request *r = listen;
    bool nobody = err == -ERR_CLOSED || err == -ERR_STOPPED;
    if (err < 0 && !nobody) {
        request_fail(r, err, group_hint(l->group), NULL);
        return;
    }
    if (err == 0)
        answer_news(l->group, r, news);
    request_destroy(r);
}

static int log_listener(struct group *g, uint64_t client, bool gone, struct request *r)
{
    CLEANUP(enc_finish) struct enc e = {0};
    const struct msg_listener m = {client, gone};
    enc_listener(&e, &m);
    return group_propose(g, KV_CMD_LISTENER, enc_view(&e), r);
}

static void on_gone(void *ctx, uint64_t client)
{
    struct listening *l = ctx;
    struct raft_status s;
    if (!kv_listens(l->group->kv, client) || log_listener(l->group, client, true, NULL) < 0)
        return;
    raft_get_status(l->group->raft, &s);
    l->going = s.last;
}

static void on_go(void *ctx, void *change, int err)
{
    const struct request *r = change;
    if (err == 0)
        stage_resume(r->parked);
    else
        stage_cancel(r->parked, err == -ERR_STOPPED ? 0 : err);
}

static const struct callbacks_ops ops = {.go = on_go, .answer = on_answer, .gone = on_gone};

/* --- LISTEN ----------------------------------------------------------------------------------- */

/* Does a row say that the client listens here, and will it stay? While rows are about to go, the
 * row of a mount counts only if the callbacks know the mount: they let only rows of forgotten
 * mounts go. */
static bool is_stored(const struct group *g, uint64_t client)
{
    const struct listening *l = g->listening;
    return kv_listens(g->kv, client) &&
           (g->applied >= l->going || callbacks_listens(l->callbacks, client));
}

static void hear(struct listening *l, const struct msg_listen *m)
{
    uint64_t late[CALLBACK_LATE];
    for (uint32_t i = 0; i < m->n_late; i++)
        late[i] = m->late[i].number;
    callbacks_heard(l->callbacks, m->client, m->term, m->done, late, m->n_late);
    group_touch(l->group);
}

static void leave(struct conn *c, uint64_t id, struct listening *l, uint64_t client)
{
    if (kv_listens(l->group->kv, client))
        callbacks_leave(l->callbacks, client);
    group_touch(l->group);
    conn_answer_status(c->node, c->token, id, 0, 0, NULL);
}

/* A client that may only read is refused: it could name another client's session, and say that this
 * one has carried out its recalls. */
int serve_listen(struct conn *c, uint64_t id, struct bytes body)
{
    struct node *n = c->node;
    struct msg_listen m;
    if (dec_listen(body, &n->scratch, &m) < 0)
        return MALFORMED;
    if (m.want > LISTEN_LEAVE)
        return -ERR_INVALID;
    if (c->read_only)
        return -ERR_DENIED;
    struct group *g = group_asked(c, id, m.gid);
    if (!g)
        return 0;
    if (!group_is_leader(g)) {
        group_refuse(g, c, id);
        return 0;
    }
    struct write_request w = {
        .conn = c, .id = id, .type = MSG_listen, .body = body, .txn.client = m.client};
    const int result = stage_pass(g, &w, STAGE_SESSION) ?: stage_pass(g, &w, STAGE_NEW_LEADER);
    if (result != 0)
        return result == STAGE_TAKEN ? 0 : result;
    if (!kv_has_session(g->kv, m.client))
        return -ERR_NO_SESSION;
    if (m.want == LISTEN_LEAVE) {
        leave(c, id, g->listening, m.client);
        return 0;
    }
    hear(g->listening, &m);
    if (is_stored(g, m.client))
        return group_read_for(g, c, id, MSG_listen, body);
    struct request *r = request_create(n, c, id, MSG_listen, body);
    if (!r)
        return -ERR_BUSY;
    (void)log_listener(g, m.client, false, r); /* an error was answered */
    return 0;
}

/* The row of a parked LISTEN was logged: now it waits for its read point. If no row was made, the
 * caller answers why. */
static bool row_answered(struct group *g, struct request *r, const struct entry_result *result)
{
    struct msg_status m;
    if (result->type != MSG_status || dec_status(result->body, &g->node->scratch, &m) < 0 ||
        m.status != 0)
        return false;
    group_read(g, r);
    return true;
}

/* 0: the LISTEN may be parked. */
static int judge(const struct group *g, uint64_t client)
{
    if (!g->leading)
        return -ERR_NOT_LEADER;
    if (!kv_has_session(g->kv, client))
        return -ERR_NO_SESSION;
    return is_stored(g, client) ? 0 : -ERR_BUSY; /* asked again, it logs a row again */
}

void read_listen(struct group *g, struct request *r, const struct raft_read *read)
{
    struct msg_listen m;
    int err = dec_listen(buf_bytes(r->body), &g->node->scratch, &m);
    ASSERT(err == 0); /* it was decoded when it came */
    if (!group_read_holds(g, read, r))
        return;
    err = judge(g, m.client);
    if (err < 0) {
        request_fail(r, err, group_hint(g), NULL);
        return;
    }
    const struct callbacks_listen listen = {
        .client = m.client,
        .term = m.term,
        .came = node_clock(g->node), /* a little late: that is safe */
        .want = m.want == LISTEN_LEASE ? CALLBACKS_LEASE : CALLBACKS_TELL,
        .conn = r->token,
    };
    callbacks_listen(g->listening->callbacks, &listen, r);
}

/* --- promises --------------------------------------------------------------------------------- */

/* The units of all that was read. False: something has none, such as a scan that goes beyond the
 * end of its unit. */
static bool units_read(const struct msg_txn *t, struct bytes units[TXN_READS_MAX])
{
    for (uint32_t i = 0; i < t->n_reads; i++) {
        const struct kv_read *read = &t->reads[i];
        units[i] = read->op == KV_SCAN ? invalidate_unit(read->key, read->hi) : read->key;
        if (units[i].n < CALLBACK_UNIT)
            return false;
    }
    return true;
}

/* The units of what was written. Deleted rows and ranges are left out, for no mount keeps them. */
static size_t units_written(const struct msg_txn *t, struct bytes units[TXN_WRITES_MAX])
{
    size_t n = 0;
    for (uint32_t i = 0; i < t->n_writes; i++) {
        const struct kv_write *w = &t->writes[i];
        size_t least = w->op == KV_DELETE ? CALLBACK_UNIT + 1 : CALLBACK_UNIT;
        if (!write_is_range(w) && w->key.n >= least)
            units[n++] = w->key;
    }
    return n;
}

static void answer_promised(struct group *g, const struct request *r, uint64_t term,
                            struct bytes reply)
{
    const struct msg_promised m = {g->gid, term, reply};
    CONN_ANSWER(g->node, r->token, promised, r->id, &m);
}

/* Promises what t read and wrote, as of the entry as_of, and answers with that promise. */
static bool promise(struct group *g, const struct request *r, const struct msg_txn *t,
                    raft_index as_of, struct bytes reply)
{
    struct listening *l = g->listening;
    struct bytes units[TXN_READS_MAX + TXN_WRITES_MAX];
    if (!g->leading || as_of < l->begun || reply.n + PROMISED_HEAD > FRAME_BODY_MAX ||
        !units_read(t, units))
        return false;
    size_t n = t->n_reads + units_written(t, units + t->n_reads);
    for (size_t i = 0; i < n; i++)
        if (turn_is_awaited(g, units[i], t->client))
            return false;
    callbacks_applied(l->callbacks, as_of);
    if ((n == 0 && !delegation_is_take(t)) ||
        !callbacks_promise(l->callbacks, t->client, as_of, units, n))
        return false;
    answer_promised(g, r, l->leadership, reply);
    return true;
}

/* If the client does not listen here, the answer names this group. Nothing else tells the client
 * where to listen: this node may also lead the group that the client meant to ask. */
bool listen_promises(struct group *g, const struct request *r, const struct msg_txn *t,
                     const struct msg_txn_reply *reply)
{
    if (t->seq != LISTENER_SEQ || t->client == 0 || reply->status != 0)
        return false;
    CLEANUP(enc_finish) struct enc e = {0};
    enc_txn_reply(&e, reply);
    if (callbacks_listens(g->listening->callbacks, t->client))
        return promise(g, r, t, g->applied, enc_view(&e));
    if (enc_view(&e).n + PROMISED_HEAD > FRAME_BODY_MAX)
        return false;
    answer_promised(g, r, 0, enc_view(&e));
    return true;
}

bool listen_lease_suffices(struct group *g, uint64_t term, const struct msg_txn *t)
{
    struct listening *l = g->listening;
    struct bytes units[TXN_READS_MAX];
    if (!g->leading || term != l->leadership || g->applied < l->begun || t->n_reads == 0 ||
        t->n_compares > 0 || !units_read(t, units))
        return false;
    callbacks_applied(l->callbacks, g->applied);
    return callbacks_settled(l->callbacks, units, t->n_reads);
}

/* Is the entry a transaction whose answer may be a PROMISED? Most are of clients that do not listen,
 * and are not decoded: a TAKE of such a client has failed. */
static bool decode_txn(struct group *g, const struct entry_result *result, unsigned status,
                       struct msg_txn *ret)
{
    struct dec txn = dec_of(result->data);
    return dec_u8(&txn) == KV_CMD_TXN &&
           (status == ERR_FAILED || callbacks_listens(g->listening->callbacks, dec_u64(&txn))) &&
           dec_txn(bytes_of(result->data.p + 1, result->data.n - 1), &g->node->round, ret) == 0;
}

/* A kept result of an earlier entry may be old, so it promises nothing. Nor does a batch: its mount
 * is ahead of it. The answer to a TAKE names the group in any case, for its client must listen there. */
static bool write_answered(struct group *g, struct request *r, const struct entry_result *result)
{
    struct dec reply = dec_of(result->body);
    unsigned status = dec_u16(&reply);
    struct msg_txn t;
    if (result->type != MSG_txn_reply || result->kept || (status != 0 && status != ERR_FAILED) ||
        !decode_txn(g, result, status, &t))
        return false;
    bool take = delegation_is_take(&t);
    bool promised = status == 0 && (take || !delegation_is_used(&t)) &&
                    promise(g, r, &t, result->index, result->body);
    if (!promised && !take)
        return false;
    if (!promised)
        answer_promised(g, r, 0, result->body);
    request_destroy(r);
    return true;
}

static bool listen_answered(struct group *g, struct request *r, const struct entry_result *result)
{
    return r->type == MSG_listen ? row_answered(g, r, result)
           : r->type == MSG_txn  ? write_answered(g, r, result)
                                 : false;
}

/* --- the life of the part --------------------------------------------------------------------- */

static void listen_create(struct group *g)
{
    struct listening *l = g_new0(struct listening, 1);
    l->group = g;
    l->callbacks = callbacks_create(&ops, l);
    g->listening = l;
}

static void listen_destroy(struct group *g)
{
    if (!g->listening)
        return;
    callbacks_destroy(g->listening->callbacks);
    g_free(g->listening);
}

/* The term alone does not name a leadership. After an outage of the store a core may lead on in the
 * same one (store_full.h), while all that was promised is forgotten; and terms come again when files
 * are restored from a backup. The time of day tells these apart. */
static void name_leadership(struct listening *l)
{
    const struct node *n = l->group->node;
    uint64_t seconds = (uint32_t)(n->env.wall_ns(n->env.ctx) / 1000000000);
    l->leadership = MAX(l->group->term << SECONDS_BITS | seconds, l->leadership + 1);
}

static void listen_lead(struct group *g)
{
    struct listening *l = g->listening;
    struct raft_status s;
    unsigned n;
    if (!g->leading)
        return; /* listen_yield comes next */
    const uint64_t *clients = kv_listeners(g->kv, &n);
    raft_get_status(g->raft, &s);
    l->begun = s.last;
    l->going = 0;
    name_leadership(l);
    callbacks_lead(l->callbacks, l->leadership, node_clock(g->node), clients, n);
    callbacks_applied(l->callbacks, g->applied);
}

static void listen_yield(struct group *g)
{
    callbacks_yield(g->listening->callbacks, -ERR_NOT_LEADER);
}

/* By the clock, not by ticks: after a pause of the process some of them come at once, and a lease
 * would end here before it ends at the mount. */
static void listen_tick(struct group *g)
{
    if (g->leading)
        callbacks_tick(g->listening->callbacks, node_clock(g->node));
}

/* Each second: sessions that have ended. */
static void listen_house(struct group *g)
{
    unsigned n;
    if (!g->leading || group_is_paused(g))
        return;
    const uint64_t *clients = kv_listeners(g->kv, &n);
    for (unsigned i = 0; i < n; i++)
        if (!kv_has_session(g->kv, clients[i]))
            callbacks_ended(g->listening->callbacks, clients[i]);
}

static void listen_conn_gone(struct group *g, uint64_t token)
{
    callbacks_conn_gone(g->listening->callbacks, token);
}

static bool listen_has_work(const struct group *g)
{
    return g->leading && callbacks_has_work(g->listening->callbacks);
}

static void listen_propose(struct group *g)
{
    if (listen_has_work(g))
        callbacks_run(g->listening->callbacks);
}

static void listen_applied(struct group *g)
{
    if (g->leading)
        callbacks_applied(g->listening->callbacks, g->applied);
}

const struct replica_part listen_part = {
    .create = listen_create,
    .destroy = listen_destroy,
    .tick = listen_tick,
    .house = listen_house,
    .lead = listen_lead,
    .yield = listen_yield,
    .conn_gone = listen_conn_gone,
    .has_work = listen_has_work,
    .propose = listen_propose,
    .applied = listen_applied,
    .answered = listen_answered,
};
