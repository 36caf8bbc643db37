/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/node/link/request.h"

struct request *request_create(struct node *n, struct conn *c, uint64_t id, unsigned type,
                               struct bytes body)
{
    unsigned most = c && c->peer ? LINK_REQUESTS_MAX : CONN_REQUESTS_MAX;
    if (c && (c->n_requests >= most || n->request_bytes + body.n > REQUEST_BYTES_MAX))
        return NULL;
    struct request *r = g_new0(struct request, 1);
    r->node = n;
    r->token = c ? c->token : 0;
    r->monitors = c && c->monitors;
    r->id = id;
    r->type = type;
    r->began_ns = n->again_ns ? n->again_ns : n->env.mono_ns(n->env.ctx);
    r->released_by = n->again_released_by;
    if (body.n > 0)
        r->body = buf_share(n->frame, body);
    n->request_bytes += body.n;
    if (c)
        c->n_requests++;
    return r;
}

void request_destroy(struct request *r)
{
    if (!r)
        return;
    struct node *n = r->node;
    struct conn *c = g_hash_table_lookup(n->conns, &r->token);
    ASSERT(!r->parked);
    if (r->change && n->on_unchanged)
        n->on_unchanged(r);
    if (r->on_end)
        r->on_end(r->own);
    if (c)
        c->n_requests--;
    if (r->time)
        histogram_add(r->time, n->env.mono_ns(n->env.ctx) - r->began_ns);
    n->request_bytes -= buf_bytes(r->body).n;
    buf_unref(r->body);
    g_free(r);
}

bool request_keep(struct request *r, struct bytes body)
{
    struct node *n = r->node;
    if (r->body)
        return true;
    if (n->request_bytes + body.n > REQUEST_BYTES_MAX)
        return false;
    r->body = buf_share(n->frame, body);
    n->request_bytes += body.n;
    return true;
}

void request_unwrap(struct request *r, unsigned type, struct bytes inner)
{
    struct buf *outer = r->body;
    r->type = type;
    r->body = buf_copy(inner);
    r->node->request_bytes -= buf_bytes(outer).n - inner.n;
    buf_unref(outer);
}

void request_answer(struct request *r, unsigned type, struct bytes body)
{
    struct enc *e = &r->node->out;
    enc_reset(e);
    size_t at = frame_begin(e);
    enc_raw(e, body.p, body.n);
    frame_end(e, at, type, r->id);
    conn_answer(r->node, r->token, enc_view(e));
}

void request_fail(struct request *r, int err, uint32_t leader, const char *detail)
{
    conn_answer_leader(r->node, r->token, r->id, err, r->gid, leader, detail);
    request_destroy(r);
}

/* The connection may be gone: then nobody wants an answer. */
void request_serve(struct request *r)
{
    struct node *n = r->node;
    struct conn *c = conn_find(n, r->token);
    struct buf *body = buf_ref(r->body);
    unsigned type = r->type;
    uint64_t id = r->id;
    n->again_ns = r->began_ns;
    n->again_released_by = r->released_by;
    request_destroy(r);
    arena_reset(&n->scratch);
    struct buf *outer = n->frame;
    n->frame = body;
    if (c)
        n->on_frame(c, type, id, buf_bytes(body));
    n->frame = outer;
    n->again_ns = 0;
    n->again_released_by = 0;
    buf_unref(body);
}
