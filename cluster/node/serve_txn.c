/* SPDX-License-Identifier: Apache-2.0 */
/* TXN, RESULT_GET, SNAPSHOT_READ and WAIT: what clients do with keys. */
#include "cluster/base/proto/delegation.h"
#include "cluster/kv/retained.h"
#include "cluster/kv/snapshot/marks.h"
#include "cluster/node/link/route.h"
#include "cluster/node/listen.h"
#include "cluster/node/member/membership.h"
#include "cluster/node/replica/cold_read.h"
#include "cluster/node/replica/damage.h"
#include "cluster/node/replica/pace.h"
#include "cluster/node/replica/table.h"
#include "cluster/node/serve.h"
#include "cluster/node/session.h"
#include "cluster/node/txn/lock_queue.h"
#include "cluster/node/write/stage.h"

/* The shard that decides where a transaction goes: the lowest that is written, which also keeps the
 * result, else that of the first key. False: no key has one. */
static bool txn_shard(const struct msg_txn *t, unsigned *ret)
{
    struct bytes key = t->n_writes     ? t->writes[0].key
                       : t->n_reads    ? t->reads[0].key
                       : t->n_compares ? t->compares[0].key
                                       : BYTES_NONE;
    if (key.n < 2)
        return false;
    *ret = get_be16(key.p);
    for (uint32_t i = 1; i < t->n_writes; i++)
        if (t->writes[i].key.n >= 2)
            *ret = MIN(*ret, get_be16(t->writes[i].key.p));
    return true;
}

int serve_txn(struct conn *c, uint64_t id, struct bytes body)
{
    struct node *n = c->node;
    struct msg_txn t;
    if (dec_txn(body, &n->scratch, &t) < 0)
        return MALFORMED;
    unsigned shard;
    if (!txn_shard(&t, &shard) || shard >= n->config.shards)
        return -ERR_INVALID;
    struct group *g = route_shard_group(n, shard);
    if (!g)
        return route_elsewhere(c, id, shard);
    if (t.n_writes > 0 && c->read_only)
        return -ERR_DENIED;
    int err = kv_check(g->kv, &t);
    if (err < 0)
        return err;
    /* After any other refusal, such as NO_SPACE, the client would not ask for the result. */
    if (t.n_writes > 0 && kv_retains(g->kv, t.client))
        return -ERR_NO_SESSION;
    if (group_is_full(g) && t.n_writes > 0 && group_is_alone(g))
        return delegation_is_used(&t) ? -ERR_BUSY : -ERR_NO_SPACE; /* nobody else can take it */
    if (t.n_writes == 0) {
        session_heard(g->sessions, t.client, c->level);
        return group_read_for(g, c, id, MSG_txn, body);
    }
    if (!group_is_leader(g)) {
        group_refuse(g, c, id);
        return 0;
    }
    session_heard(g->sessions, t.client, c->level);
    struct write_request w = {
        .kind = WRITE_TXN, .conn = c, .id = id, .type = MSG_txn, .body = body, .txn = t};
    return stages_run(g, &w, STAGE_SESSION);
}

void read_txn(struct group *g, struct request *r, const struct raft_read *read)
{
    struct node *n = g->node;
    struct msg_txn t;
    struct msg_txn_reply reply = {0};
    r->time = &n->times.read;
    int err = dec_txn(buf_bytes(r->body), &n->scratch, &t);
    if (err == 0 && r->lease_term && !listen_lease_suffices(g, r->lease_term, &t)) {
        group_read(g, r);
        return;
    }
    if (err == 0)
        err = kv_try_read(g->kv, cold_read_prefetch_for(g, r, &t), &t, &n->scratch, &reply);
    if (err == STORE_MISS) {
        cold_read_park(g, r, read);
        return;
    }
    if (err == -ERR_BUSY) { /* a lock or a delegation: nothing was read */
        lock_queue_read(g->stages->lock_queue, r, &t);
        return;
    }
    err = damage_read_failed(g, err);
    if (!group_read_holds(g, read, r))
        return;
    if (err < 0) {
        request_fail(r, err, 0, NULL);
        return;
    }
    pace_count(n, PACE_READ);
    n->counters.leased_reads += r->lease_term != 0;
    if (!listen_promises(g, r, &t, &reply))
        CONN_ANSWER(n, r->token, txn_reply, r->id, &reply);
    request_destroy(r);
}

int serve_result_get(struct conn *c, uint64_t id, struct bytes body)
{
    struct msg_result_get m;
    if (dec_result_get(body, &c->node->scratch, &m) < 0)
        return MALFORMED;
    if (m.shard >= c->node->config.shards)
        return -ERR_INVALID;
    struct group *g = route_shard_group(c->node, m.shard);
    return g ? group_read_for(g, c, id, MSG_result_get, body) : route_elsewhere(c, id, m.shard);
}

void read_result_get(struct group *g, struct request *r, const struct raft_read *read)
{
    struct node *n = g->node;
    struct msg_result_get m;
    struct bytes result = BYTES_NONE;
    int err = dec_result_get(buf_bytes(r->body), &n->scratch, &m);
    if (err == 0)
        err = kv_try_retained_result(g->kv, cold_read_prefetch(g), &m, &n->scratch, &result);
    if (err == STORE_MISS) {
        cold_read_park(g, r, read);
        return;
    }
    err = damage_read_failed(g, err);
    if (!group_read_holds(g, read, r))
        return;
    if (err < 0) {
        request_fail(r, err, 0, NULL);
        return;
    }
    request_answer(r, MSG_txn_reply, result);
    request_destroy(r);
}

int serve_snapshot_read(struct conn *c, uint64_t id, struct bytes body)
{
    struct node *n = c->node;
    struct msg_snapshot_read m;
    struct msg_txn t;
    unsigned shard;
    if (dec_snapshot_read(body, &n->scratch, &m) < 0 || dec_txn(m.txn, &n->scratch, &t) < 0)
        return MALFORMED;
    if (!txn_shard(&t, &shard) || shard >= n->config.shards)
        return -ERR_INVALID;
    struct group *g = route_shard_group(n, shard);
    if (!g)
        return route_elsewhere(c, id, shard);
    if (!g->leading || group_is_paused(g))
        return group_read_for(g, c, id, MSG_snapshot_read, body);
    struct request *r = request_create(n, c, id, MSG_snapshot_read, body);
    if (!r)
        return -ERR_BUSY;
    r->gid = g->gid;
    r->lease_term = UINT64_MAX; /* it needs no lease */
    n->counters.reads++;
    g->requests++;
    group_touch(g);
    read_snapshot(g, r, &(const struct raft_read){0});
    return 0;
}

/* The values at a mark never change, so a leader that has the mark answers without a read point. If it
 * was deposed, it may serve a removed snapshot until it steps down. An error needs a read point, for the
 * replica might not have the mark or the shard yet. */
void read_snapshot(struct group *g, struct request *r, const struct raft_read *read)
{
    struct node *n = g->node;
    struct msg_snapshot_read m;
    struct msg_txn t;
    struct msg_txn_reply reply;
    r->time = &n->times.read;
    int err = dec_snapshot_read(buf_bytes(r->body), &n->scratch, &m);
    if (err == 0)
        err = dec_txn(m.txn, &n->scratch, &t);
    if (err == 0)
        err = kv_read_at(g->kv, cold_read_prefetch_for(g, r, &t), m.snapshot, &t, &n->scratch,
                         &reply);
    if (err == STORE_MISS) {
        cold_read_park(g, r, read);
        return;
    }
    err = damage_read_failed(g, err);
    if (err < 0 && r->lease_term) {
        group_read(g, r);
        return;
    }
    if (!group_read_holds(g, read, r))
        return;
    if (err < 0) {
        request_fail(r, err, 0, NULL);
        return;
    }
    pace_count(n, PACE_READ);
    CONN_ANSWER(n, r->token, txn_reply, r->id, &reply);
    request_destroy(r);
}

int serve_wait(struct conn *c, uint64_t id, struct bytes body)
{
    struct node *n = c->node;
    struct msg_wait m;
    if (dec_wait(body, &n->scratch, &m) < 0)
        return MALFORMED;
    if (m.key.n < 2 || m.key.n > KEY_MAX)
        return -ERR_INVALID;
    unsigned shard = get_be16(m.key.p);
    if (shard >= n->config.shards)
        return -ERR_INVALID;
    struct group *g = route_shard_group(n, shard);
    if (!g)
        return route_elsewhere(c, id, shard);
    return group_read_for(g, c, id, MSG_wait, body);
}
