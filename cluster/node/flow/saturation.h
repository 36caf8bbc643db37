/* SPDX-License-Identifier: Apache-2.0 */
/* saturation.h - how long large writes take on this node, and whether its links or its log are the limit. */
#pragma once

#include "cluster/node/replica/group.h"

/* Of the last few seconds. */
struct saturation_figures {
    uint64_t write_ms;     /* mean time of a large write, from arrival to commit; 0: none came */
    unsigned link_percent; /* of the time, a link to another node was full */
    unsigned log_percent;  /* of the time, a write of the log was under way */
};

void saturation_init(struct node *n);
void saturation_finish(struct node *n);
void saturation_tick(struct node *n);
void saturation_count_write(struct node *n, uint64_t took_ns);
/* Would the commit of a new entry wait behind much data, on this node's links or at its log? */
bool saturation_delays(const struct group *g);
struct saturation_figures saturation_figures(const struct node *n);
