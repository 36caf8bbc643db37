/* SPDX-License-Identifier: Apache-2.0 */
/* old_values.h - lets a node store large values as early releases did: in their rows. */
#pragma once

#include "cluster/node/impl.h"
#include "cluster/node/part.h"
#include "cluster/node/snapshot/reclaim.h"

/* While `keep` holds, the node logs neither KV_CMD_BODIES nor KV_CMD_PAGES, and reclaims no history.
 * A restart ends that, too. */
static inline void old_values_keep(struct node *n, bool keep)
{
    static const struct replica_part *const *real, *changed[64];
    static struct replica_part idle;
    if (!real) {
        real = n->parts;
        idle = reclaim_part;
        idle.tick = NULL;
        for (size_t i = 0; real[i]; i++) {
            ASSERT(i + 1 < ARRAY_LEN(changed));
            changed[i] = real[i] == &reclaim_part ? &idle : real[i];
        }
    }
    n->parts = keep ? changed : real;
}
