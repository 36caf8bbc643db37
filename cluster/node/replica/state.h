/* SPDX-License-Identifier: Apache-2.0 */
/*
 * state.h - the state of a replica: its phase, and the condition of its store.
 *
 * Only replica_enter and replica_mark_store change them. README.md lists the transitions and their
 * causes. Everything here belongs to the node's thread.
 */
#pragma once

struct group;

enum replica_phase {
    PHASE_RUNNING,
    PHASE_STORE_FULL,   /* the store refuses writes, but the core still runs (store_full.h) */
    PHASE_AWAITS_SPACE, /* paused until there is room to reopen the full store */
    PHASE_REOPENING,    /* paused while a job closes that store and opens it again */
    PHASE_INSTALLING,   /* paused while a job exchanges the store for a received one */
    PHASE_HALTED,       /* paused until a new replica takes its place (rebuild.h) */
    PHASE_DROPPING,     /* paused until it is removed (replica_drop.h) */
};

enum store_condition {
    CONDITION_SOUND,     /* no damage awaits a refill */
    CONDITION_DAMAGED,   /* a part of the store could not be read (damage.h) */
    CONDITION_ABSENT,    /* the store did not open, or does not reach the start of the log */
    CONDITION_ABANDONED, /* absent, but the replica is about to go and wants no refill */
};

/* Both assert that the transition is legal. Keeping the present value always is. */
void replica_enter(struct group *g, enum replica_phase phase);
void replica_mark_store(struct group *g, enum store_condition condition);

bool group_is_paused(const struct group *g); /* its core must be left alone */
bool group_is_halted(const struct group *g);
bool group_is_full(const struct group *g);      /* its store refuses writes until it is reopened */
bool group_is_damaged(const struct group *g);   /* it wants a refill */
bool group_is_stateless(const struct group *g); /* it does not even know the members */

/* Returns a static text that names a violated invariant, or NULL. The invariants hold between calls
 * into the node, where the simulator checks them. */
const char *replica_broken_invariant(const struct group *g);
