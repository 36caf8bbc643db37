/* SPDX-License-Identifier: Apache-2.0 */
/* participant.c - a participant asks after transactions that it prepared and hears no more of, and
 * the coordinator answers. */
#include "cluster/node/member/replicas.h"
#include "cluster/node/txn/coordinate_impl.h"

#define ASK_MS 3000

/* One question about one record. */
struct question {
    struct coordinator *coordinator;
    uint64_t ask;
    struct txid id;
};

static void questions_remove(struct coordinator *c, uint64_t ask)
{
    for (guint i = 0; i < c->asks->len; i++)
        if (g_array_index(c->asks, struct question *, i)->ask == ask) {
            g_free(g_array_index(c->asks, struct question *, i));
            g_array_remove_index_fast(c->asks, i);
            return;
        }
}

void questions_drop(struct coordinator *c)
{
    for (guint i = 0; i < c->asks->len; i++) {
        struct question *q = g_array_index(c->asks, struct question *, i);
        ask_drop(c->group->node, q->ask);
        g_free(q);
    }
    g_array_set_size(c->asks, 0);
}

static void settle(struct group *g, const struct txid *id, const struct msg_txn_fate *m)
{
    CLEANUP(enc_finish) struct enc e = {0};
    const struct msg_outcome out = {
        .gid = id->gid,
        .term = id->term,
        .n = id->n,
        .below_term = 0, /* forgets nothing: this transaction must be settled first */
        .commit = m->fate == FATE_COMMITTED,
        .time = m->time,
    };
    enc_outcome(&e, &out);
    node_log(g->node, LOG_INFO,
             "settle gid=%u txn=%u/%" G_GUINT64_FORMAT "/%" G_GUINT64_FORMAT " commit=%u", g->gid,
             id->gid, id->term, id->n, out.commit);
    (void)group_propose(g, KV_CMD_OUTCOME, enc_view(&e), NULL);
}

static void log_fence(struct group *g, uint32_t gid, const struct msg_txn_fate *m)
{
    CLEANUP(enc_finish) struct enc e = {0};
    const struct msg_forget out = {.gid = gid, .below_term = m->below_term, .below_n = m->below_n};
    enc_forget(&e, &out);
    (void)group_propose(g, KV_CMD_FORGET, enc_view(&e), NULL);
}

static const struct txn_record *record_find(const struct group *g, const struct txid *id)
{
    unsigned n;
    const struct txn_record *const *all = kv_records(g->kv, &n);
    for (unsigned i = 0; i < n; i++)
        if (txid_order(&all[i]->id, id) == 0)
            return all[i];
    return NULL;
}

static void on_fate(void *ctx, int err, unsigned type, struct bytes body)
{
    struct question *q = ctx;
    struct coordinator *c = q->coordinator;
    struct group *g = c->group;
    struct txid id = q->id;
    struct msg_txn_fate m;
    questions_remove(c, q->ask);
    if (err < 0 || type != MSG_txn_fate || dec_txn_fate(body, &g->node->scratch, &m) < 0 ||
        m.status != 0 || !coordinator_leads(c))
        return;
    const struct txn_record *t = record_find(g, &id);
    const struct txid below = {id.gid, m.below_term, m.below_n};
    if (t && t->fate == FATE_PREPARED && m.fate != FATE_PREPARED)
        settle(g, &id, &m);
    else if (t && t->fate != FATE_PREPARED && txid_order(&id, &below) < 0)
        log_fence(g, id.gid, &m);
}

static void ask_fate(struct coordinator *c, const struct txid *id)
{
    CLEANUP(enc_finish) struct enc e = {0};
    const struct msg_txn_ask m = {id->gid, id->term, id->n};
    struct question *q = g_new0(struct question, 1);
    enc_txn_ask(&e, &m);
    q->coordinator = c;
    q->id = *id;
    g_array_append_val(c->asks, q);
    q->ask = ask_group(c->group->node, id->gid, MSG_txn_ask, enc_view(&e), ASK_MS, on_fate, q);
}

bool nobody_answers_for(const struct coordinator *c, uint32_t gid)
{
    struct node *n = c->group->node;
    const struct kv *kv = node_group(n, 0)->kv;
    const struct kv_group *row = kv ? kv_group(kv, gid) : NULL;
    return row && replicas_is_gone(n, row);
}

/* The coordinator's group is gone, so nobody can answer. But it did not commit this transaction: a
 * group keeps its last shard until all have heard what it decided (exports_last_words). */
static void presume(struct group *g, const struct txn_record *t)
{
    const struct msg_txn_fate aborted = {
        .fate = FATE_ABORTED, .below_term = UINT64_MAX, .below_n = UINT64_MAX};
    if (t->fate == FATE_PREPARED)
        settle(g, &t->id, &aborted);
    else
        log_fence(g, t->id.gid, &aborted);
}

/* Asks after all that was prepared before the last look. Of the transactions that ended, it asks
 * after the oldest of each coordinator: the answer says how far they may be forgotten. */
void participant_house(struct group *g)
{
    struct coordinator *c = g->coordinator;
    unsigned n;
    uint32_t ended_gid = UINT32_MAX;
    raft_index old = c->seen;
    if (!coordinator_leads(c) || group_is_paused(g) || group_is_full(g) || c->asks->len > 0)
        return;
    const struct txn_record *const *all = kv_records(g->kv, &n);
    for (unsigned i = 0; i < n && c->asks->len < ATTEMPTS_MAX; i++) {
        const struct txn_record *t = all[i];
        if (t->fate == FATE_PREPARED ? t->index > old : t->id.gid == ended_gid)
            continue;
        if (t->fate != FATE_PREPARED)
            ended_gid = t->id.gid;
        if (nobody_answers_for(c, t->id.gid))
            presume(g, t);
        else
            ask_fate(c, &t->id);
    }
    c->seen = g->applied;
}

/* --- the coordinator's answer ----------------------------------------------------------------- */

int serve_txn_ask(struct conn *c, uint64_t id, struct bytes body)
{
    struct msg_txn_ask m;
    if (dec_txn_ask(body, &c->node->scratch, &m) < 0)
        return MALFORMED;
    struct group *g = node_group(c->node, m.gid);
    if (g)
        return group_read_for(g, c, id, MSG_txn_ask, body);
    conn_answer_leader(c->node, c->token, id, -ERR_NOT_LEADER, m.gid, 0, NULL);
    return 0;
}

void read_txn_ask(struct group *g, struct request *r, const struct raft_read *read)
{
    struct coordinator *c = g->coordinator;
    struct msg_txn_ask m;
    struct msg_txn_fate reply = {.fate = FATE_ABORTED};
    if (dec_txn_ask(buf_bytes(r->body), &g->node->scratch, &m) < 0 || !coordinator_leads(c)) {
        request_fail(r, -ERR_NOT_LEADER, group_hint(g), NULL);
        return;
    }
    const struct txid id = {m.gid, m.term, m.n}, below = coordinator_below(c, ANY_GROUP);
    const struct kv_decision *d = kv_decision(g->kv, &id);
    if (d) {
        reply.fate = FATE_COMMITTED;
        reply.time = d->time;
    } else if (coordinator_has(c, &id)) {
        reply.fate = FATE_PREPARED;
    }
    reply.below_term = below.term;
    reply.below_n = below.n;
    if (!group_read_holds(g, read, r))
        return;
    CONN_ANSWER(g->node, r->token, txn_fate, r->id, &reply);
    request_destroy(r);
}
