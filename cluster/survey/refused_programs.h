/* SPDX-License-Identifier: Apache-2.0 */
/* refused_programs.h - the programs that nodes have turned away as too old (cluster/node/member/too_old.h). */
#pragma once

#include "cluster/client/client.h"
#include "cluster/survey/health/health.h"

struct refused_programs {
    struct refused_program *all; /* each once, as the node tells that has heard it last */
    unsigned n;
    struct arena arena;
};

/* Asks those of the nodes whose status counts one; normally none. */
void refused_programs_ask(struct client *c, const struct status_node *nodes, unsigned n,
                          unsigned timeout_ms, struct refused_programs *ret);
void refused_programs_finish(struct refused_programs *p);

/* Adds a notice for each that has called lately. Pure. */
void health_refused_programs(const struct health_view *v, GArray *ret);
