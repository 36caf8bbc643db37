/* SPDX-License-Identifier: Apache-2.0 */
/* each.h - asks each node the same, side by side, so that one that hangs does not hold up the others. */
#pragma once

#include "cluster/client/client.h"

struct each {
    uint32_t node;
    int error;
    struct errmsg msg; /* with an error: why, without the node's name */
    struct buf *body;  /* of its answer; without an error it is of the type that was wanted */
};

/* Fills `ret`, by id, and returns how many nodes there are, when each has answered or failed. */
unsigned each_ask(struct client *c, unsigned type, struct bytes body, unsigned answer,
                  unsigned timeout_ms, struct each ret[NODES_MAX]);
