/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/node/link/detour_list.h"
#include "cluster/node/link/peer.h"
#include "cluster/node/link/request.h"

/* A third node that hangs keeps open what the client has closed. */
#define REPORT_TICKS TICKS(5000)

static bool is_listed(const struct conn *c)
{
    if (!c->via || c->closing)
        return false;
    return c->peer ? c->peer->link == c : c->node->now - c->pinged_at <= REPORT_TICKS;
}

static struct detour_report describe(const struct conn *c)
{
    if (c->role == ROLE_NODE)
        return (struct detour_report){c->cert_node, c->via, bytes_str("")};
    g_autofree char *name = g_utf8_make_valid(c->via_name, -1);
    for (char *p = name; *p; p++)
        if (g_ascii_iscntrl(*p))
            *p = '?';
    return (struct detour_report){0, c->via, bytes_str(arena_strdup(&c->node->scratch, name))};
}

static int compare(const void *a, const void *b)
{
    const struct detour_report *x = a, *y = b;
    if (x->node != y->node)
        return x->node < y->node ? -1 : 1;
    if (x->via != y->via)
        return x->via < y->via ? -1 : 1;
    return bytes_cmp(x->name, y->name);
}

struct msg_detour_list_reply detour_list(struct node *n)
{
    struct msg_detour_list_reply m = {
        .all = arena_array(&n->scratch, n->conn_list.length, sizeof(*m.all))};
    unsigned count = 0;
    for (const GList *l = n->conn_list.head; l && count < CONNECTIONS_MAX; l = l->next)
        if (is_listed(l->data))
            m.all[count++] = describe(l->data);
    qsort(m.all, count, sizeof(*m.all), compare);
    for (unsigned i = 0; i < count; i++)
        if (i == 0 || compare(&m.all[i], &m.all[m.n_all - 1]) != 0)
            m.all[m.n_all++] = m.all[i];
    return m;
}

int serve_detour_list(struct conn *c, uint64_t id, struct bytes body)
{
    struct node *n = c->node;
    struct msg_detour_list m;
    if (dec_detour_list(body, &n->scratch, &m) < 0)
        return MALFORMED;
    const struct msg_detour_list_reply reply = detour_list(n);
    CONN_ANSWER(n, c->token, detour_list_reply, id, &reply);
    return 0;
}

void node_tell_detours(struct node *n, struct enc *ret)
{
    arena_reset(&n->scratch);
    const struct msg_detour_list_reply reply = detour_list(n);
    enc_detour_list_reply(ret, &reply);
}
