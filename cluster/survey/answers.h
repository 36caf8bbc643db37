/* SPDX-License-Identifier: Apache-2.0 */
/* answers.h - what each node says of itself and its replicas (READINESS). */
#pragma once

#include "cluster/client/client.h"
#include "cluster/survey/status_groups.h"

struct answer {
    uint32_t node;
    int error;
    struct errmsg msg;                  /* with an error: why, without the node's name */
    struct msg_node_status_reply reply; /* empty with an error */
    struct msg_readiness_reply readiness;
    struct arena arena;                 /* of what is in the reply */
    struct buf *buf;
};

struct answers {
    struct answer all[NODES_MAX];
    unsigned n;
};

/* Asks all nodes that the client knows, and returns when each has answered or failed. `ret` lists
 * them by id; before, it is zeroed or holds earlier answers. */
void answers_ask(struct client *c, unsigned timeout_ms, struct answers *ret);
void answers_finish(struct answers *a);
static inline UNUSED void answers_finish_p(struct answers *a)
{
    answers_finish(a);
}

/* The same in the form that status_groups.h takes, borrowed. Returns how many there are. */
unsigned answers_nodes(const struct answers *a, struct status_node ret[NODES_MAX]);
