/* SPDX-License-Identifier: Apache-2.0 */
/* health_rewound.h - nodes that have gone back in time (cluster/node/replica/rewound.h). */
#pragma once

#include "cluster/survey/health/health.h"

/* `n` may be NULL. */
bool node_went_back(const struct status_node *n);
/* Does some node run with --vote-without for this one? */
bool node_is_given_up(const struct status_groups *g, uint32_t node);
/* Adds a finding if this node has gone back, which names the nodes that it waits for. */
void health_rewound(const struct status_node *n, GArray *ret);
