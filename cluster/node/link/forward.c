/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/node/link/forward.h"
#include "cluster/node/link/peer.h"
#include "cluster/node/link/request.h"
#include "cluster/node/member/membership.h"

/* Even an idle member is heard every 5 s, when the clocks are compared. */
#define HEARD_TICKS TICKS(6000)

unsigned forward_count(const struct node *n)
{
    unsigned count = 0;
    for (const GList *l = n->conn_list.head; l; l = l->next)
        count += ((const struct conn *)l->data)->forwarded_to != 0;
    return count;
}

static bool has_room_for(const struct conn *c)
{
    unsigned all = 0, own = 0;
    for (const GList *l = c->node->conn_list.head; l; l = l->next) {
        const struct conn *other = l->data;
        all += other->forwarded_to != 0;
        own += other->forwarded_to != 0 && other->key == c->key;
    }
    return all < (c->role == ROLE_NODE ? FORWARDS_MAX : FORWARDS_OF_CLIENTS_MAX) &&
           own < FORWARDS_PER_CERTIFICATE_MAX;
}

static bool is_entitled(const struct conn *c)
{
    if (node_revoked(c->node, c->key))
        return false;
    if (c->role == ROLE_NODE)
        return !membership_was_removed(c->node, c->cert_node);
    return c->role == ROLE_CLIENT || c->role == ROLE_ADMIN;
}

/* Why c cannot be forwarded to the target, which may be NULL; NULL: it can. */
static const char *obstacle(const struct conn *c, const struct peer *target)
{
    const struct node *n = c->node;
    if (!target)
        return "asks for a detour to a node that is no other member";
    if (!n->env.net->ops->forward || !reroute_is_direct(target) ||
        n->now - target->heard_at > HEARD_TICKS)
        return "asks for a detour to a node without a direct link";
    return has_room_for(c) ? NULL : "too many connections are forwarded";
}

int serve_detour_ask(struct conn *c, uint64_t id, struct bytes body)
{
    struct node *n = c->node;
    struct msg_detour_ask m;
    if (dec_detour_ask(body, &n->scratch, &m) < 0)
        return MALFORMED;
    const struct peer *target = peer_find(n, m.node);
    struct msg_detour_offer offer = {.node = m.node};
    if (obstacle(c, target))
        offer.status = ERR_UNREACHABLE;
    else
        offer.started = target->started;
    CONN_ANSWER(n, c->token, detour_offer, id, &offer);
    return 0;
}

static void serve_open(struct conn *c, struct bytes body)
{
    struct node *n = c->node;
    struct msg_detour_open m;
    if (dec_detour_open(body, &n->scratch, &m) < 0) {
        conn_close(c, LOG_WARN, "malformed detour_open");
        return;
    }
    const struct peer *target = peer_find(n, m.node);
    const char *why = obstacle(c, target);
    if (!why && m.started && m.started != target->started)
        why = "asks for a detour to a node that has restarted";
    if (why) {
        conn_close(c, LOG_INFO, why);
        return;
    }
    c->forwarded_to = m.node;
    n->env.net->ops->forward(c->net, peer_where(n, target));
}

bool forward_first_frame(struct conn *c, unsigned type, struct bytes body)
{
    if (c->dialed || (type != MSG_detour_open && type != MSG_detour_probe))
        return false;
    if (!is_entitled(c)) {
        conn_close(c, LOG_WARN, "its certificate allows no detours");
    } else if (type == MSG_detour_open) {
        serve_open(c, body);
    } else {
        c->probe = true;
        reroute_send_probe(c);
    }
    return true;
}

void forward_end_node(struct node *n, uint32_t id, const char *why)
{
    for (GList *l = n->conn_list.head; l; l = l->next) {
        struct conn *c = l->data;
        if (c->forwarded_to && (c->forwarded_to == id || c->cert_node == id))
            conn_close(c, LOG_INFO, why);
    }
}
