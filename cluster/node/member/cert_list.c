/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/node/member/cert_list.h"

#include "cluster/kv/meta/certs.h"
#include "cluster/node/link/ask.h"
#include "cluster/node/link/request.h"
#include "cluster/node/member/level_floor.h"

#define ASK_MS 900 /* over before the next attempt */

/* Group 0, if it can take a command now; else NULL. */
static const struct group *ready_group(struct node *n)
{
    const struct group *g0 = node_group(n, 0);
    const bool is_open = !n->starting && g0 && g0->kv && !group_is_paused(g0);
    return is_open && g0->leader != RAFT_NONE && level_floor_is_passed(n) ? g0 : NULL;
}

static bool is_news(const struct group *g0, const struct client_cert *cert)
{
    return client_cert_level(cert) <= node_level(g0->node) &&
           certs_judge(kv_certs(g0->kv), cert) > 0 && !revoked_has(kv_revoked(g0->kv), cert->key);
}

static void on_answer(void *ctx, int err, unsigned type, struct bytes body)
{
    /* The next look at group 0's state shows whether the request has to be repeated. */
}

static void send_certs(struct node *n, struct msg_cert_register m)
{
    CLEANUP(enc_finish) struct enc e = {0};
    enc_cert_register(&e, &m);
    (void)ask_group(n, 0, MSG_cert_register, enc_view(&e), ASK_MS, on_answer, NULL);
}

/* False: it is listed, waits already, or cannot be listed. */
static bool enqueue(struct node *n, const struct client_cert *cert)
{
    const struct group *g0 = ready_group(n);
    if (!n->unlisted) {
        n->unlisted = g_new(struct certs, 1);
        certs_init(n->unlisted);
    }
    if ((g0 && !is_news(g0, cert)) || certs_judge(n->unlisted, cert) <= 0)
        return false;
    certs_set(n->unlisted, cert);
    return true;
}

void cert_list_seen(struct node *n, const struct client_cert *cert)
{
    struct client_cert one = *cert;
    if (enqueue(n, cert) && ready_group(n))
        send_certs(n, (struct msg_cert_register){1, &one});
}

static void report_held_keys(struct node *n)
{
    CLEANUP(enc_finish) struct enc value = {0};
    CLEANUP(enc_finish) struct enc request = {0};
    const struct group *g0 = ready_group(n);
    const struct msg_held_keys *held = g0 && n->env.held_keys ? n->env.held_keys(n->env.ctx) : NULL;
    if (!held)
        return;
    for (uint32_t i = 0; i < held->n_certs; i++)
        (void)enqueue(n, &held->certs[i]);
    enc_held_keys(&value, held);
    g_autofree char *name = g_strdup_printf(HELD_KEYS_RECORD, n->config.id);
    const struct msg_record_set m = {bytes_str(name), RECORD_ANY, enc_view(&value)};
    if (records_judge(kv_record_table(g0->kv), &m) <= 0)
        return;
    enc_record_set(&request, &m);
    (void)ask_group(n, 0, MSG_record_set, enc_view(&request), ASK_MS, on_answer, NULL);
}

void cert_list_house(struct node *n)
{
    report_held_keys(n);
    const struct group *g0 = ready_group(n);
    if (!g0 || !n->unlisted)
        return;
    const GArray *all = n->unlisted->all;
    for (guint i = all->len; i-- > 0;) {
        const struct client_cert *cert = &g_array_index(all, struct client_cert, i);
        if (!is_news(g0, cert))
            (void)certs_remove(n->unlisted, cert->key);
    }
    if (all->len > 0)
        send_certs(n, certs_page(n->unlisted, 0));
}

void cert_list_finish(struct node *n)
{
    if (n->unlisted)
        certs_finish(n->unlisted);
    g_free(TAKE(n->unlisted));
}

int serve_cert_register(struct conn *c, uint64_t id, struct bytes body)
{
    struct msg_cert_register m;
    if (dec_cert_register(body, &c->node->scratch, &m) < 0)
        return MALFORMED;
    for (uint32_t i = 0; i < m.n_certs; i++) {
        if (!client_cert_is_valid(&m.certs[i]))
            return -ERR_INVALID;
        if (client_cert_level(&m.certs[i]) > node_level(c->node))
            return -ERR_BUSY;
    }
    struct group *g = group_asked(c, id, 0);
    return g ? group_propose_for(g, c, id, KV_CMD_CERTS, body) : 0;
}

int serve_cert_list(struct conn *c, uint64_t id, struct bytes body)
{
    struct msg_cert_list m;
    if (dec_cert_list(body, &c->node->scratch, &m) < 0)
        return MALFORMED;
    struct group *g = group_asked(c, id, 0);
    return g ? group_read_for(g, c, id, MSG_cert_list, body) : 0;
}

void read_cert_list(struct group *g, struct request *r, const struct raft_read *read)
{
    struct msg_cert_list m;
    const int err = dec_cert_list(buf_bytes(r->body), &g->node->scratch, &m);
    ASSERT(err == 0);
    const struct msg_cert_register page = certs_page(kv_certs(g->kv), m.after);
    const GArray *revoked = kv_revoked(g->kv)->keys;
    const struct msg_cert_list_reply reply = {.n_certs = page.n_certs,
                                              .certs = page.certs,
                                              .n_revoked = revoked->len,
                                              .revoked = (void *)revoked->data};
    if (!group_read_holds(g, read, r))
        return;
    CONN_ANSWER(g->node, r->token, cert_list_reply, r->id, &reply);
    request_destroy(r);
}
