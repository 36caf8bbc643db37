/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/node/member/revoke.h"
#include "cluster/base/net/tls.h"
#include "cluster/node/link/request.h"

bool node_revoked(const struct node *n, uint64_t key)
{
    for (unsigned i = 0; i < n->n_revoked; i++)
        if (n->revoked[i] == key)
            return true;
    return false;
}

static void learn(struct node *n, uint64_t key)
{
    if (node_revoked(n, key))
        return;
    ASSERT(n->n_revoked < REVOKED_MAX);
    n->revoked[n->n_revoked] = key;
    n->n_revoked++; /* now others see it */
}

void revoke_follow(struct group *g)
{
    struct node *n = g->node;
    const struct revoked *r = kv_revoked(g->kv);
    if (r->index <= n->revoked_seen)
        return;
    n->revoked_seen = r->index;
    for (guint i = 0; i < r->keys->len; i++)
        learn(n, g_array_index(r->keys, uint64_t, i));
    for (GList *l = n->conn_list.head, *next; l; l = next) {
        struct conn *c = l->data;
        next = l->next;
        if (node_revoked(n, c->key) && !c->closing)
            conn_close(c, LOG_WARN, "its certificate was revoked");
    }
}

int serve_cert_revoke(struct conn *c, uint64_t id, struct bytes body)
{
    struct node *n = c->node;
    struct msg_cert_revoke m;
    if (dec_cert_revoke(body, &n->scratch, &m) < 0 || m.name.n > TLS_NAME_MAX)
        return MALFORMED;
    struct group *g = node_group(n, 0);
    if (!g || !group_is_leader(g)) {
        if (!g)
            return -ERR_NOT_FOUND;
        group_refuse(g, c, id);
        return 0;
    }
    const char *why =
        m.key == c->key ? "that is your own certificate: `cert replace` gives it a new key, and "
                          "revokes the old one"
        : revoked_judge(kv_revoked(g->kv), m.key) == -ERR_TOO_BIG
            ? "no more certificates can be revoked: lock this one out with `cert rotate`, and do "
              "not renew it"
            : NULL;
    if (why) {
        conn_answer_status(n, c->token, id, -ERR_INVALID, 0, why);
        return 0;
    }
    return group_propose_for(g, c, id, KV_CMD_REVOKE, body);
}
