/* SPDX-License-Identifier: Apache-2.0 */
/* older_mounts.h - the mounts that hold the feature level back, and how to upgrade each. */
#pragma once

#include "cluster/client/client.h"
#include "cluster/survey/health/health.h"

struct older_mounts {
    struct msg_older_mounts_reply of[NODES_MAX]; /* several nodes may name the same mount */
    unsigned n;
    struct arena arena;
};

/* Asks those of the nodes whose status counts an older client; normally none. */
void older_mounts_ask(struct client *c, const struct status_node *nodes, unsigned n,
                      unsigned timeout_ms, struct older_mounts *ret);
void older_mounts_finish(struct older_mounts *m);

/* Adds a finding for each. Pure. */
void health_older_mounts(const struct health_view *v, GArray *ret);
