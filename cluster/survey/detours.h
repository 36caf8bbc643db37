/* SPDX-License-Identifier: Apache-2.0 */
/* detours.h - the broken links that are bridged by a third node (base/net/detour.h), and their findings. */
#pragma once

#include "cluster/client/client.h"
#include "cluster/survey/health/health.h"

struct detours {
    struct {
        uint32_t target;
        struct msg_detour_list_reply list;
    } of[NODES_MAX];
    unsigned n;
    struct arena arena;
};

/* Asks those of the nodes whose status counts a detour; normally none. */
void detours_ask(struct client *c, const struct status_node *nodes, unsigned n, unsigned timeout_ms,
                 struct detours *ret);
void detours_finish(struct detours *d);

/* The others are pure. d may be NULL. */
bool detours_connect(const struct detours *d, uint32_t a, uint32_t b);
/* True: somebody has a detour through `node`, and no other node that answers could take it over.
 * `why` then names it. */
bool detours_need(const struct detours *d, const struct status_groups *g, uint32_t node,
                  struct errmsg *why);
/* Detours between nodes go to `first`, since they lessen redundancy; those of clients to `rest`. */
void health_detours(const struct health_view *v, GArray *first, GArray *rest);
