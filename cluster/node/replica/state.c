/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/node/replica/state.h"
#include "cluster/node/replica/group.h"

#define TO(state) (1u << (state))

static const unsigned next_phases[] = {
    [PHASE_RUNNING] =
        TO(PHASE_STORE_FULL) | TO(PHASE_INSTALLING) | TO(PHASE_HALTED) | TO(PHASE_DROPPING),
    [PHASE_STORE_FULL] = TO(PHASE_AWAITS_SPACE) | TO(PHASE_HALTED) | TO(PHASE_DROPPING),
    [PHASE_AWAITS_SPACE] = TO(PHASE_REOPENING) | TO(PHASE_HALTED) | TO(PHASE_DROPPING),
    [PHASE_REOPENING] = TO(PHASE_RUNNING) | TO(PHASE_AWAITS_SPACE) | TO(PHASE_HALTED),
    [PHASE_INSTALLING] = TO(PHASE_RUNNING) | TO(PHASE_HALTED),
    [PHASE_HALTED] = TO(PHASE_DROPPING),
    /* Until the replica is removed, its store may still fail. */
    [PHASE_DROPPING] = TO(PHASE_AWAITS_SPACE) | TO(PHASE_HALTED),
};

static const unsigned next_conditions[] = {
    [CONDITION_SOUND] = TO(CONDITION_DAMAGED) | TO(CONDITION_ABSENT),
    [CONDITION_DAMAGED] = TO(CONDITION_SOUND) | TO(CONDITION_ABSENT),
    [CONDITION_ABSENT] = TO(CONDITION_ABANDONED),
    [CONDITION_ABANDONED] = TO(CONDITION_ABSENT),
};

void replica_enter(struct group *g, enum replica_phase phase)
{
    ASSERT(phase == g->phase || (next_phases[g->phase] & TO(phase)));
    g->phase = phase;
}

void replica_mark_store(struct group *g, enum store_condition condition)
{
    ASSERT(condition == g->condition || (next_conditions[g->condition] & TO(condition)));
    g->condition = condition;
}

bool group_is_paused(const struct group *g)
{
    return g->phase != PHASE_RUNNING && g->phase != PHASE_STORE_FULL;
}

bool group_is_halted(const struct group *g)
{
    return g->phase == PHASE_HALTED;
}

bool group_is_full(const struct group *g)
{
    return g->phase == PHASE_STORE_FULL || g->phase == PHASE_AWAITS_SPACE ||
           g->phase == PHASE_REOPENING;
}

bool group_is_damaged(const struct group *g)
{
    return g->condition == CONDITION_DAMAGED || g->condition == CONDITION_ABSENT;
}

bool group_is_stateless(const struct group *g)
{
    return g->condition == CONDITION_ABSENT || g->condition == CONDITION_ABANDONED;
}

const char *replica_broken_invariant(const struct group *g)
{
    const bool is_ending = g->phase == PHASE_HALTED || g->phase == PHASE_DROPPING;
    if (g->phase == PHASE_INSTALLING && (g->store || !g->recv))
        return "it installs a state, but has an open store or no transfer";
    if (g->phase == PHASE_REOPENING && g->store)
        return "a job reopens its store, but it still has one";
    if (!group_is_paused(g) && (!g->store || !g->kv))
        return "its phase needs an open store, but it has none";
    if (group_is_stateless(g) && !is_ending)
        return "it has no state, but has not halted";
    if (g->store_unopened && (g->store || !group_is_stateless(g)))
        return "its store did not open, but it has a state";
    if (g->rebuild && !group_is_halted(g))
        return "it is being rebuilt, but has not halted";
    if (group_is_halted(g) && !g->rebuild && !group_is_damaged(g))
        return "it has halted, but awaits neither a refill nor a rebuild";
    if ((group_is_halted(g) || (group_is_full(g) && group_is_paused(g))) && g->leading)
        return "it is silent, but still serves as the leader";
    if (g->refused != 0 && !group_is_paused(g))
        return "it runs, but has not applied the entries that its full store refused";
    return NULL;
}
