/* SPDX-License-Identifier: Apache-2.0 */
/* detour_list.h - who reaches this node only through a third one, for health and the metrics. */
#pragma once

#include "cluster/node/link/conn.h"

/* Sorted, without duplicates, in n->scratch. The clients inside a node count as that node. Names are
 * printable UTF-8. */
struct msg_detour_list_reply detour_list(struct node *n);
int serve_detour_list(struct conn *c, uint64_t id, struct bytes body);
