/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/survey/delegation_list.h"

#include <inttypes.h>
#include "cluster/client/query.h"

/* Any client may call itself anything, and people read this on terminals. */
static struct bytes printable(struct arena *a, struct bytes name)
{
    uint8_t *p = arena_alloc(a, name.n + 1);
    for (size_t i = 0; i < name.n; i++)
        p[i] = g_ascii_isprint(name.p[i]) ? name.p[i] : '?';
    return bytes_of(p, name.n);
}

static void sum_up(struct delegation_holder *to, const struct delegation_holder *h)
{
    to->delegations += h->delegations;
    to->dirty += h->dirty;
    to->recalled += h->recalled;
    to->waited_ms = MAX(to->waited_ms, h->waited_ms);
}

static void add_holder(struct delegation_list *l, const struct delegation_holder *h)
{
    size_t at = 0;
    while (at < l->n_holders && l->holders[at].client != h->client)
        at++;
    if (at == l->n_holders)
        l->holders[l->n_holders++] = (struct delegation_holder){h->client};
    if (l->holders[at].name.n == 0)
        l->holders[at].name = printable(&l->arena, h->name);
    sum_up(&l->holders[at], h);
}

static void add_loss(struct delegation_list *l, const struct session_event *loss)
{
    size_t at = 0;
    while (at < l->n_losses && l->losses[at].client != loss->client)
        at++;
    if (at == l->n_losses)
        l->losses[l->n_losses++] = (struct session_event){loss->client};
    if (l->losses[at].name.n == 0)
        l->losses[at].name = printable(&l->arena, loss->name);
    l->losses[at].time = MAX(l->losses[at].time, loss->time);
}

void delegation_list_add(struct delegation_list *l, const struct msg_delegation_list_reply *m)
{
    l->holders = g_renew(struct delegation_holder, l->holders, l->n_holders + m->n_holders + 1);
    l->losses = g_renew(struct session_event, l->losses, l->n_losses + m->n_losses + 1);
    for (uint32_t i = 0; i < m->n_holders; i++)
        add_holder(l, &m->holders[i]);
    for (uint32_t i = 0; i < m->n_losses; i++)
        add_loss(l, &m->losses[i]);
}

void delegation_list_add_held_up(struct delegation_list *l, const struct msg_held_up_list_reply *m)
{
    l->awaited = g_renew(struct awaited_group, l->awaited, l->n_awaited + m->n_all + 1);
    for (uint32_t i = 0; i < m->n_all; i++)
        if (!delegation_list_awaits(l, m->all[i].client, m->all[i].gid))
            l->awaited[l->n_awaited++] = m->all[i];
}

static bool others_wait(const struct msg_delegation_list_reply *m)
{
    for (uint32_t i = 0; i < m->n_holders; i++)
        if (m->holders[i].waited_ms > 0)
            return true;
    return false;
}

void delegation_list_ask(struct delegation_list *l, struct client *c, uint32_t node,
                         unsigned timeout_ms)
{
    struct arena a CLEANUP(arena_finish) = {0};
    struct msg_delegation_list_reply reply = {0};
    struct msg_held_up_list_reply held_up = {0};
    if (CLIENT_QUERY(c, node, timeout_ms, delegation_list, &(struct msg_delegation_list){0},
                     delegation_list_reply, &a, &reply, NULL) < 0)
        return;
    delegation_list_add(l, &reply);
    if (others_wait(&reply) &&
        CLIENT_QUERY(c, node, timeout_ms, held_up_list, &(struct msg_held_up_list){0},
                     held_up_list_reply, &a, &held_up, NULL) == 0)
        delegation_list_add_held_up(l, &held_up);
}

void delegation_list_finish(struct delegation_list *l)
{
    g_free(l->holders);
    g_free(l->losses);
    g_free(l->awaited);
    arena_finish(&l->arena);
    *l = (struct delegation_list){0};
}

struct delegation_holder delegation_list_find(const struct delegation_list *l, uint64_t client)
{
    for (size_t i = 0; i < l->n_holders; i++)
        if (l->holders[i].client == client)
            return l->holders[i];
    return (struct delegation_holder){0};
}

bool delegation_list_awaits(const struct delegation_list *l, uint64_t client, uint32_t gid)
{
    for (size_t i = 0; i < l->n_awaited; i++)
        if (l->awaited[i].client == client && l->awaited[i].gid == gid)
            return true;
    return false;
}

/* --- output ----------------------------------------------------------------------------------- */

void delegation_holder_text(const struct delegation_holder *h, GString *out)
{
    g_string_append_printf(out, "%u write delegation%s, %u dirty, %u recalled", h->delegations,
                           h->delegations == 1 ? "" : "s", h->dirty, h->recalled);
    if (h->waited_ms >= 1000)
        g_string_append_printf(out, "; others have waited for %u s", h->waited_ms / 1000);
}

static void counts_json(const struct delegation_holder *h, struct json *j)
{
    json_number(j, "held", h->delegations);
    json_number(j, "dirty", h->dirty);
    json_number(j, "recalled", h->recalled);
    json_number(j, "waited_ms", h->waited_ms);
}

void delegation_holder_json(const struct delegation_holder *h, struct json *j)
{
    json_open(j, "delegations", '{');
    counts_json(h, j);
    json_close(j, '}');
}

void delegation_list_text(const struct delegation_list *l, GString *out)
{
    for (size_t i = 0; i < l->n_holders; i++) {
        const struct delegation_holder *h = &l->holders[i];
        g_string_append_printf(out, "session %" PRIu64, h->client);
        if (h->name.n > 0)
            g_string_append_printf(out, " (%.*s)", (int)h->name.n, (const char *)h->name.p);
        g_string_append(out, ": ");
        delegation_holder_text(h, out);
        g_string_append_c(out, '\n');
    }
}

void delegation_list_json(const struct delegation_list *l, struct json *j)
{
    struct delegation_holder sum = {0};
    for (size_t i = 0; i < l->n_holders; i++)
        sum_up(&sum, &l->holders[i]);
    json_open(j, "delegations", '{');
    counts_json(&sum, j);
    json_open(j, "holders", '[');
    for (size_t i = 0; i < l->n_holders; i++) {
        json_open(j, NULL, '{');
        json_number(j, "session", l->holders[i].client);
        json_bytes(j, "name", l->holders[i].name);
        counts_json(&l->holders[i], j);
        json_close(j, '}');
    }
    json_close(j, ']');
    json_close(j, '}');
}
