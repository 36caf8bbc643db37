/* SPDX-License-Identifier: Apache-2.0 */
/*
 * fitness.h - how unfit each voter is to lead a group, and to which one a leader hands over.
 *
 * A voter's *rank* is the set of its reasons not to lead, read as a number: 0 is fit, and less is better. So the
 * worst reason decides, and the next one if two voters share that. A node knows the others' reasons from their
 * reports (link/report.h), from group 0 and from the comparison of clocks.
 *
 * A leader hands over to a voter of a better rank, so a leadership cannot go round in circles, and a group whose
 * voters are equally unfit keeps its leader. A voter campaigns late while a better one is there, but it does
 * campaign: it may have the only complete log. Ranks affect no vote, and move no replica.
 */
#pragma once

#include "cluster/node/replica/group.h"

/* The numbers are sent. */
enum unfit {
    UNFIT_SLOW = 1 << 0,     /* slow/verdict.h */
    UNFIT_CLOCK = 1 << 1,    /* clocks.h */
    UNFIT_DRAINED = 1 << 2,  /* drain.h */
    UNFIT_FULL = 1 << 3,     /* replica/space.h */
    UNFIT_HUNG = 1 << 4,     /* replica/read_hang.h */
    UNFIT_SCRUB = 1 << 5,    /* the scrub has found this replica damaged */
    UNFIT_DAMAGED = 1 << 6,  /* the replica asks for a refill (replica/refill.h) */
    UNFIT_STOPPING = 1 << 7, /* leave.h */
};

/* Of any member of the group, also of this node. */
unsigned fitness_rank(const struct group *g, raft_id id);
/* The reasons of this node that the others cannot know by themselves. */
unsigned fitness_to_report(const struct node *n);
/* Is another voter than `id` there that has a better rank? */
bool fitness_has_better(const struct group *g, raft_id id);

/* For a leader that has to go: the best of the voters that answer, however unfit. One that is up to date comes
 * first, and of two such with one rank, the one that leads fewer groups. RAFT_NONE: none answers, or this replica does not lead. */
raft_id fitness_successor(const struct group *g);
/* The same, but only one that is up to date and has a better rank than this node. */
raft_id fitness_better_successor(const struct group *g);
/* Begins a hand-over, and logs why. Errors: see raft_transfer. */
NODISCARD int fitness_hand_over(struct group *g, raft_id to, const char *why);
/* Large writes are to wait, or be refused as busy, so that the successor can catch up. */
bool fitness_holds_writes(const struct group *g);

/* Hands over what others should lead. Each tick, after all that may change a rank. */
void fitness_tick(struct node *n);
