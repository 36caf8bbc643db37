/* SPDX-License-Identifier: Apache-2.0 */
/* lost_values.h - what a node tells about the damaged values of its stores (replica/page_repair.h). */
#pragma once

#include "cluster/node/link/conn.h"

/* Adds the counters of damaged pages and values to a status. */
void lost_values_counters(struct node *n, struct counter_list *list);
/* LOST_LIST, for the table of serve.c. */
int serve_lost_list(struct conn *c, uint64_t id, struct bytes body);
