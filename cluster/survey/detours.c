/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/survey/detours.h"

#include "cluster/base/proto/counters.h"
#include "cluster/client/query.h"
#include "cluster/survey/health/finding.h"
#include "cluster/survey/health/redundancy.h"

#define CLIENTS_NAMED 10 /* for each node: a broken switch may affect thousands */

void detours_ask(struct client *c, const struct status_node *nodes, unsigned n, unsigned timeout_ms,
                 struct detours *ret)
{
    *ret = (struct detours){0};
    for (unsigned i = 0; i < n; i++)
        if (counter_value(nodes[i].reply, COUNTER_detours, 0) > 0 &&
            CLIENT_QUERY(c, nodes[i].node, timeout_ms, detour_list, &(struct msg_detour_list){0},
                         detour_list_reply, &ret->arena, &ret->of[ret->n].list, NULL) == 0)
            ret->of[ret->n++].target = nodes[i].node;
}

void detours_finish(struct detours *d)
{
    arena_finish(&d->arena);
    d->n = 0;
}

/* The first detour to the target of the same node or client as `like`; NULL: it has none. */
static const struct detour_report *find(const struct detours *d, const struct detour_report *like,
                                        uint32_t target)
{
    for (unsigned i = 0; d && i < d->n; i++)
        for (uint32_t k = 0; d->of[i].target == target && k < d->of[i].list.n_all; k++) {
            const struct detour_report *r = &d->of[i].list.all[k];
            if (r->node == like->node && (r->node || bytes_cmp(r->name, like->name) == 0))
                return r;
        }
    return NULL;
}

static bool node_has_detour(const struct detours *d, uint32_t from, uint32_t to)
{
    return find(d, &(struct detour_report){.node = from}, to) != NULL;
}

bool detours_connect(const struct detours *d, uint32_t a, uint32_t b)
{
    return node_has_detour(d, a, b) || node_has_detour(d, b, a);
}

static char *describe(const struct detour_report *r, uint32_t target)
{
    g_autofree char *who = r->node
                               ? g_strdup_printf("n%u", r->node)
                               : g_strdup_printf("%.*s", (int)r->name.n, (const char *)r->name.p);
    return g_strdup_printf("%s reaches n%u only through n%u", who, target, r->via);
}

static bool has_alternative(const struct detours *d, const struct status_groups *g,
                            const struct detour_report *r, uint32_t target)
{
    for (unsigned i = 0; i < g->n_nodes; i++) {
        uint32_t other = g->nodes[i].node;
        if (g->nodes[i].reply && other != target && other != r->via && other != r->node &&
            !find(d, r, other) && !redundancy_unlinked(g, other, target) &&
            !redundancy_unlinked(g, other, r->node))
            return true;
    }
    return false;
}

bool detours_need(const struct detours *d, const struct status_groups *g, uint32_t node,
                  struct errmsg *why)
{
    for (unsigned i = 0; d && i < d->n; i++)
        for (uint32_t k = 0; k < d->of[i].list.n_all; k++) {
            const struct detour_report *r = &d->of[i].list.all[k];
            if (r->via != node || has_alternative(d, g, r, d->of[i].target))
                continue;
            g_autofree char *text = describe(r, d->of[i].target);
            (void)errmsg_set(why, 0, "%s", text);
            return true;
        }
    return false;
}

/* Both nodes report their link, and the clients inside them may use other third nodes. */
static bool is_repetition(const struct detours *d, const struct detour_report *r, uint32_t target)
{
    return find(d, r, target) != r || (r->node > target && node_has_detour(d, target, r->node));
}

void health_detours(const struct health_view *v, GArray *first, GArray *rest)
{
    const struct detours *d = v->detours;
    for (unsigned i = 0; d && i < d->n; i++) {
        uint32_t target = d->of[i].target;
        unsigned clients = 0;
        for (uint32_t k = 0; k < d->of[i].list.n_all; k++) {
            const struct detour_report *r = &d->of[i].list.all[k];
            if (r->node ? is_repetition(d, r, target) : ++clients > CLIENTS_NAMED)
                continue;
            g_autofree char *text = describe(r, target);
            findings_add(r->node ? first : rest, HEALTH_DEGRADED, "detour", target,
                         "%s; check the network between them", text);
        }
        if (clients > CLIENTS_NAMED)
            findings_add(rest, HEALTH_DEGRADED, "detour", target,
                         "further clients that reach n%u only through another node: %u", target,
                         clients - CLIENTS_NAMED);
    }
}
