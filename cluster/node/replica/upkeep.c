/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/node/replica/upkeep.h"

#include <stdatomic.h>
#include "cluster/node/replica/repair_throttle.h"
#include "cluster/node/replica/space.h"
#include "cluster/node/replica/transfer_room.h"
#include "cluster/store/pages/pages.h"
#include "cluster/store/state/tuning.h"

void upkeep_house(struct group *g, uint64_t room)
{
    struct node_counters *c = &g->node->counters;
    struct store *s = g->store;
    s->short_of_room = space_is_short(g->node) || transfer_room_needed(g->node) > 0;
    if (s->ops->collect)
        s->ops->collect(s, room);
    for (; s; s = s->tables) {
        c->garbage_copied += atomic_exchange(&s->usage.copied, 0);
        c->garbage_freed += atomic_exchange(&s->usage.freed, 0);
    }
}

struct sums {
    uint64_t bytes, garbage, claimed;
};

/* Stores take turns at collecting, so the largest claim covers all. */
static struct sums sum_up(const struct node *n)
{
    struct sums sum = {0};
    for (guint i = 0; i < n->groups->len; i++) {
        const struct group *g = g_ptr_array_index(n->groups, i);
        for (const struct store *s = g->store; s; s = s->tables) {
            const uint64_t claimed = group_is_full(g) ? 0 : s->usage.claimed;
            const uint64_t expected = s->usage.expected;
            sum.bytes += s->usage.bytes;
            sum.garbage += s->usage.garbage;
            sum.claimed = MAX(sum.claimed, MAX(claimed, expected));
        }
    }
    return sum;
}

uint64_t upkeep_garbage(const struct node *n)
{
    return sum_up(n).garbage;
}

uint64_t upkeep_claimed(const struct node *n)
{
    return sum_up(n).claimed;
}

uint64_t upkeep_reserve(struct node *n)
{
    const uint64_t stored = sum_up(n).bytes;
    return stored < TUNING_LARGE ? 0 : tuning_reserve(space_total(n), stored);
}

/* The reserve and the ballast are made for flushes of the configured size. */
uint64_t upkeep_flush_bytes(const struct group *g)
{
    const uint64_t wanted =
        g->store && !space_is_short(g->node) ? g->store->tables->usage.flush_bytes : 0;
    return MAX(g->node->config.flush_log_bytes, wanted);
}

bool upkeep_must_wait(const struct group *g)
{
    const bool behind = g->store && store_is_behind(g->store);
    g->node->counters.store_waits += behind;
    return behind;
}

enum backpressure upkeep_backpressure(const struct group *g, uint64_t bytes)
{
    if (bytes >= PAGE_BYTES && g->store && pages_collector_lags(g->store->pages)) {
        g->node->counters.store_waits++;
        return BACKPRESSURE_GC;
    }
    if (upkeep_must_wait(g))
        return BACKPRESSURE_STORE;
    return repair_throttle_admits(g, bytes) ? BACKPRESSURE_NONE : BACKPRESSURE_REPAIR;
}
