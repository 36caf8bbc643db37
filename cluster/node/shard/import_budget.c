/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/node/shard/import_budget.h"

#define SHARE_NS (TICK_MS * UINT64_C(1000000) / 3)
/* Clients count as writing for so long after their last write. */
#define QUIET_MS 100

bool budget_has_clients(const struct node *n)
{
    return n->written_at > 0 && n->now - n->written_at < TICKS(QUIET_MS);
}

/* Counts the time that the piece before took, if one was asked for: it has come. */
static void note_time(struct node *n)
{
    struct budget *b = &n->budget;
    uint64_t now_ns = n->env.mono_ns(n->env.ctx);
    if (b->asked_ns > 0) {
        b->piece_ns = now_ns - b->asked_ns;
        b->spent_ns += b->piece_ns;
    }
    if (b->tick != n->now)
        b->spent_ns = 0;
    b->tick = n->now;
    b->asked_ns = now_ns;
}

bool budget_may_go(struct node *n, const struct import *k, bool catches_up)
{
    struct budget *b = &n->budget;
    if (b->whose && b->whose != k)
        return false;
    b->whose = k;
    note_time(n);
    if (b->spent_ns == 0 || b->spent_ns + b->piece_ns <= SHARE_NS || catches_up ||
        !budget_has_clients(n))
        return true;
    b->asked_ns = 0;
    return false;
}

void budget_end(struct node *n, const struct import *k)
{
    if (n->budget.whose == k)
        n->budget = (struct budget){0};
}
