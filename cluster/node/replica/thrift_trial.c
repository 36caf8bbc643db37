/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/node/replica/thrift_trial.h"

static void vote(struct thrift_trial *t)
{
    struct trial_way *with = &t->ways[true], *without = &t->ways[false];
    if (with->commits < TRIAL_COMMITS || without->commits < TRIAL_COMMITS)
        return;
    t->against += with->took_ns / with->commits > without->took_ns / without->commits ? 1 : -1;
    t->against = CLAMP(t->against, -TRIAL_LEAD_MAX, TRIAL_LEAD_MAX);
    *with = *without = (struct trial_way){0};
}

void thrift_trial_tick(struct thrift_trial *t)
{
    t->tick = (t->tick + 1) % TRIAL_ROUND_TICKS;
    if (t->tick == 0)
        vote(t);
}

bool thrift_trial_way(const struct thrift_trial *t)
{
    bool favoured = t->against <= 0;
    return t->tick < TRIAL_ROUND_TICKS - TRIAL_OTHER_TICKS ? favoured : !favoured;
}

void thrift_trial_add(struct thrift_trial *t, bool thrifty, uint64_t took_ns)
{
    t->ways[thrifty].commits++;
    t->ways[thrifty].took_ns += took_ns;
}
