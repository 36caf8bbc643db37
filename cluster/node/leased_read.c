/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/node/leased_read.h"
#include "cluster/node/link/request.h"
#include "cluster/node/listen.h"
#include "cluster/node/replica/table.h"
#include "cluster/node/serve.h"
#include "cluster/node/session.h"

int serve_leased_read(struct conn *c, uint64_t id, struct bytes body)
{
    struct node *n = c->node;
    struct msg_leased_read m;
    struct msg_txn t;
    if (dec_leased_read(body, &n->scratch, &m) < 0 || dec_txn(m.txn, &n->scratch, &t) < 0)
        return MALFORMED;
    if (t.n_writes > 0)
        return -ERR_INVALID;
    struct group *g = node_group(n, m.gid);
    if (!g || group_is_paused(g) || kv_check(g->kv, &t) < 0 || !kv_serves(g->kv, &t) ||
        !listen_lease_suffices(g, m.term, &t))
        return serve_txn(c, id, m.txn);
    struct request *r = request_create(n, c, id, MSG_txn, m.txn);
    if (!r)
        return -ERR_BUSY;
    r->gid = g->gid;
    r->lease_term = m.term;
    n->counters.reads++;
    g->requests++;
    session_heard(g->sessions, t.client, c->level);
    group_touch(g);
    /* read_txn checks again, because the read may have to wait for the disk. */
    read_txn(g, r, &(const struct raft_read){0});
    return 0;
}
