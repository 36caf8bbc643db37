/* SPDX-License-Identifier: Apache-2.0 */
/*
 * thrift_trial.h - finds out whether a leader commits sooner if it is thrifty (raft_be_thrifty).
 *
 * A thrifty leader saves syncs and wake-ups. But it waits for one certain follower, not for the faster of
 * two. The machines and their other work decide which weighs more, and that changes. So the leader tries
 * the other way at the end of each round of ticks, and the way whose commits took less time gets a vote.
 * Votes keep a single stall from deciding. Pure.
 */
#pragma once

#include "cluster/base/defs.h"

#define TRIAL_ROUND_TICKS 32
#define TRIAL_OTHER_TICKS 4  /* of them */
#define TRIAL_COMMITS     16 /* that each way needs for a vote */
#define TRIAL_LEAD_MAX    3  /* votes */

/* Begins as zeroes, and thrifty. */
struct thrift_trial {
    struct trial_way {
        uint64_t commits, took_ns;
    } ways[2];     /* since the last vote; by whether the leader was thrifty */
    int against;   /* votes against thrift, less those for it */
    unsigned tick; /* of the round */
};

void thrift_trial_tick(struct thrift_trial *t);
bool thrift_trial_way(const struct thrift_trial *t); /* until the next tick; true: thrifty */
/* A commit. thrifty: the way when its entry was proposed. */
void thrift_trial_add(struct thrift_trial *t, bool thrifty, uint64_t took_ns);
