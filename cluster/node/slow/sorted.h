/* SPDX-License-Identifier: Apache-2.0 */
/* sorted.h - the figures of several nodes, in ascending order. A zeroed struct has none. */
#pragma once

#include "cluster/base/limits.h"

struct sorted {
    uint64_t values[NODES_MAX];
    unsigned n;
};

static inline void sorted_add(struct sorted *s, uint64_t value)
{
    unsigned at = s->n++;
    for (; at > 0 && s->values[at - 1] > value; at--)
        s->values[at] = s->values[at - 1];
    s->values[at] = value;
}

/* The value that most of them do not exceed. */
static inline uint64_t sorted_majority(const struct sorted *s)
{
    return s->values[s->n / 2];
}
